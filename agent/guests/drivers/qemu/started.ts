/** Saves on the host the definition with which each machine runs, since its Guest's spec may change meanwhile. */
import type { Host } from "../../../host/index.ts";
import { PATHS, record, StateFile } from "../../../runtime/index.ts";
import type { GuestKey } from "../driver.ts";
import type { Machine } from "../machine/index.ts";
import { guestId } from "../names.ts";

const STARTED = new StateFile<Machine>(record({ spec: record({}) }), {
  remedy: "Stop the machine's unit on this host, then remove the file",
});

export async function writeStarted(host: Host, guest: Machine): Promise<void> {
  await STARTED.write(host, fileOf(guest), guest);
}

/** Reads the definition that a running machine was started with. Older releases did not save one. */
export async function readStarted(host: Host, key: GuestKey): Promise<Machine | undefined> {
  return STARTED.read(host, fileOf(key));
}

/** The machines whose definition was saved at a start on this host. They may have exited since. */
export async function startedMachines(host: Host): Promise<GuestKey[]> {
  return (await host.folders.list(PATHS.started)).flatMap((file) => {
    const [, namespace, name] = /^([a-z0-9-]+)\.([a-z0-9-]+)\.json$/.exec(file) ?? [];
    return namespace === undefined || name === undefined ? [] : { namespace, name };
  });
}

export async function removeStarted(host: Host, key: GuestKey): Promise<void> {
  await host.removeFile(fileOf(key));
}

function fileOf(key: GuestKey): string {
  return `${PATHS.started}/${guestId(key)}.json`;
}
