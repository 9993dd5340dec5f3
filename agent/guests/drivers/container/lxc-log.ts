/** Matches a harmless error about enabling cgroup v2 controllers, which LXC logs at every container start. */
const HARMLESS = /^Device or resource busy - Could not enable "[^"]*" controllers/;

/** The first two errors of an LXC log, without C source positions. Later errors are only their consequences. */
export function firstErrors(log: string): string {
  const errors = log
    .split("\n")
    .map((line) => line.replace(/^.*?\.c: ?\w+: ?\d+ (- )?/, ""))
    .filter((line) => line !== "" && !HARMLESS.test(line));
  return [...new Set(errors)]
    .slice(0, 2)
    .join(" | ")
    .replaceAll(/[^ -~]/g, "?")
    .slice(0, 600);
}
