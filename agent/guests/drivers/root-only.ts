import { join } from "node:path";
import { QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";

const WRITABLE_BY_OTHERS = 0o022;
const MOST_LINKS = 40;

/** The first of these paths that somebody other than root can change. An ACL's mask counts as group permissions. */
export async function changeableByOthers(host: Host, paths: readonly string[]): Promise<string | undefined> {
  const { stdout } = await host.run("stat", ["-L", "-c", "%u %a", "--", ...paths], { timeoutMs: 15_000 });
  const lines = stdout.split("\n");
  return paths.find((_, i) => {
    const [owner, mode = ""] = (lines[i] ?? "").split(" ");
    return owner !== "0" || (Number.parseInt(mode, 8) & WRITABLE_BY_OTHERS) !== 0;
  });
}

/** Each folder in which a name of this path, or of a link in it, is looked up. @throws QuorateError TooManyLinks */
export async function foldersOnTheWayTo({ folders }: Host, path: string): Promise<string[]> {
  const passed = new Set<string>();
  const names = path.split("/");
  let [at, links] = ["/", 0];
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    if (name === "") continue;
    passed.add(at);
    const target = await folders.linkTarget(join(at, name));
    if (target === undefined) at = join(at, name);
    else if (++links > MOST_LINKS)
      throw new QuorateError("TooManyLinks", `${path}: its symbolic links run in a circle`);
    else {
      if (target.startsWith("/")) at = "/";
      names.unshift(...target.split("/"));
    }
  }
  return [...passed];
}
