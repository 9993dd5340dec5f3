/** What each running container was started with. Its definition may have changed since. */
import { isDeepStrictEqual } from "node:util";
import type { Host } from "../../../host/index.ts";
import { list, record, StateFile, text } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import { type Container, folderOf, mountPathOf } from "./shape.ts";

export interface Started {
  readonly guest: Container;
  /** Messages about files that could not be written into the container's root. */
  readonly problems: readonly string[];
  /**
   * The number of network interfaces that LXC created at the container's start. Absent if an older Quorate release
   * started the container; its interfaces are then not hot-plugged.
   */
  readonly interfacesAtStart?: number;
}

const STARTED = new StateFile<Started>(record({ guest: record({ spec: record({}) }), problems: list(text) }), {
  remedy: "Stop the container's unit on this host, then remove the file",
});

export async function writeStarted(host: Host, started: Started): Promise<void> {
  await STARTED.write(host, fileOf(started.guest), started);
}

export async function readStarted(host: Host, key: GuestKey): Promise<Started | undefined> {
  return STARTED.read(host, fileOf(key));
}

/** The fields of the Guest's spec whose change takes effect at the next start. */
export function pendingChanges(started: Container, wanted: Container): string[] {
  const [before, after] = [fieldsOf(started), fieldsOf(wanted)];
  return Object.keys({ ...before, ...after })
    .filter((name) => !isDeepStrictEqual(before[name], after[name]))
    .sort();
}

function fieldsOf(guest: Container): Record<string, unknown> {
  const { image: _image, mountPaths: _paths, networks = [], ...others } = guest.spec;
  const container = { ...others, networks: networks.map(({ limits: _limits, ...network }) => network) };
  // Treat `false` in `spec.container` like an omitted field, so that spelling out that default needs no restart.
  const given = Object.entries(container).filter(([, value]) => value !== false);
  return {
    "resources.cpu": guest.cpus,
    "resources.memory": guest.memoryBytes,
    volumes: guest.volumes.map(({ volume }) => [volume, mountPathOf(guest, volume)]),
    ...Object.fromEntries(given.map(([name, value]) => [`container.${name}`, value])),
  };
}

function fileOf(key: GuestKey): string {
  return `${folderOf(key)}/started.json`;
}
