/** With cgroup v2, LXC logs this at every start: it enables controllers before leaving the unit's cgroup. */
const HARMLESS = /^Device or resource busy - Could not enable "[^"]*" controllers/;

/** LXC's first errors, without its source positions. The later ones only follow from them. */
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
