import type { Host } from "../../host/index.ts";

const WRITABLE_BY_OTHERS = 0o022;

/** The first of these paths that somebody other than root can change. An ACL's mask counts as group permissions. */
export async function changeableByOthers(host: Host, paths: readonly string[]): Promise<string | undefined> {
  const { stdout } = await host.run("stat", ["-L", "-c", "%u %a", "--", ...paths], { timeoutMs: 15_000 });
  const lines = stdout.split("\n");
  return paths.find((_, i) => {
    const [owner, mode = ""] = (lines[i] ?? "").split(" ");
    return owner !== "0" || (Number.parseInt(mode, 8) & WRITABLE_BY_OTHERS) !== 0;
  });
}
