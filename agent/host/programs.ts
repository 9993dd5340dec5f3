import type { Host } from "./host.ts";
import { PATH } from "./spawn-command.ts";

/**
 * A cache key for these programs' output. It changes when one of them is installed, updated or removed, and is empty if
 * none is installed.
 * @param programs names, or absolute paths
 */
export async function programsRevision({ folders }: Host, ...programs: readonly string[]): Promise<string> {
  const paths = programs.flatMap((name) =>
    name.startsWith("/") ? name : PATH.split(":").map((bin) => `${bin}/${name}`),
  );
  const times = await Promise.all(paths.map((path) => folders.changedAt(path)));
  return times.filter((time) => time !== undefined).join();
}
