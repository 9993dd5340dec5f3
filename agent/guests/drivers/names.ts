import { createHash } from "node:crypto";
import { macAddressFor } from "../../../crds/index.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { PATHS } from "../../runtime/index.ts";

/** Identifies a guest. The namespace is its cluster. Neither field contains a dot. */
export interface GuestKey {
  readonly namespace: string;
  readonly name: string;
}

const LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;
const FILE = /^[A-Za-z0-9][A-Za-z0-9_+.-]{0,127}$/;
const UNIT = /^quorate-guest-([a-z0-9-]+)\.([a-z0-9-]+)\.service$/;

/** The parent of each guest's folder for sockets and logs. It is in memory, so a reboot clears it. */
const RUNTIME = PATHS.guests;
export const IMAGES = PATHS.images;

/** A guest's id, such as `lab.web1`. It is unique, since neither part contains a dot. */
export function guestId({ namespace, name }: GuestKey): string {
  if (!LABEL.test(namespace) || !LABEL.test(name))
    throw invalid(`${JSON.stringify(`${namespace}.${name}`)} is not a guest name`);
  return `${namespace}.${name}`;
}

export function unitOf(key: GuestKey): string {
  return `quorate-guest-${guestId(key)}.service`;
}

/** The machine that a systemd unit name belongs to. Undefined for any other unit. */
export function guestOfUnit(unit: string): GuestKey | undefined {
  const [, namespace, name] = UNIT.exec(unit) ?? [];
  return namespace !== undefined && name !== undefined ? { namespace, name } : undefined;
}

export function runtimeFolder(key: GuestKey): string {
  return `${RUNTIME}/${guestId(key)}`;
}

/** The path of a file in the host's image folder. Throws if `name` could escape that folder. */
export function imageFile(name: string): string {
  if (!FILE.test(name) || name.includes("..")) {
    throw invalid(
      `${JSON.stringify(name)} is not the name of a file in ${IMAGES}; write a name such as debian-12, not a path`,
    );
  }
  return `${IMAGES}/${name}`;
}

/** Derives the MAC address of a guest's network card, which is the same on every host. */
export function macAddressOf(key: GuestKey, vmid: number, network: string): string {
  return macAddressFor(guestId(key), vmid, network, (text) => createHash("sha256").update(text).digest("hex"));
}

/** The name of a guest's host-side network device: at most 15 characters, and unique on the host. */
export function tapName(vmid: number, index: number): string {
  return `q${vmid}n${index}`;
}

export function invalid(message: string): QuorateError {
  return new QuorateError("InvalidDefinition", message);
}
