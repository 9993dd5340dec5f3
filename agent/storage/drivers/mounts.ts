/** The host's mount table, which can be read even while a file system hangs. */
import type { Host } from "../../host/index.ts";

interface Mount {
  readonly source: string;
  readonly path: string;
  readonly type: string;
}

/** The host's mounts, oldest first. Empty if the mount table cannot be read. */
export async function mountsOf(host: Host): Promise<Mount[]> {
  const table = String((await host.readFile("/proc/1/mounts").catch(() => undefined)) ?? "");
  return [...table.matchAll(/^(\S+) (\S+) (\S+)/gm)].map(([, source = "", path = "", type = ""]) => ({
    source,
    path: path.replaceAll(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8))),
    type,
  }));
}

export function isWithin(folder: string, path: string): boolean {
  return folder === "/" || `${path}/`.startsWith(`${folder}/`);
}
