import type { Host } from "./host.ts";
import { PATH } from "./run-command.ts";

/**
 * Changes when one of these programs is installed, updated or removed, so that its answers can be cached until then.
 * Empty if the host has none.
 * @param programs names, or absolute paths
 */
export async function programsRevision({ folders }: Host, ...programs: readonly string[]): Promise<string> {
  const paths = programs.flatMap((name) =>
    name.startsWith("/") ? name : PATH.split(":").map((bin) => `${bin}/${name}`),
  );
  const times = await Promise.all(paths.map((path) => folders.changedAt(path)));
  return times.filter((time) => time !== undefined).join();
}
