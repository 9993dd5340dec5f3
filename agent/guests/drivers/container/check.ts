/** Validates a container's strings before they become configuration lines or paths. Pure. */
import { isIP } from "node:net";
import type { GuestIdMapping } from "../../../../crds/index.ts";
import { invalid } from "../names.ts";
import { type Container, idMapOf, mountPathOf, rangesOf } from "./shape.ts";

const DOMAIN = /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/i;
const INTERFACE = /^[a-z0-9][a-z0-9_.-]{0,14}$/i;
const MAC_ADDRESS = /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/i;
const PATH = /^(\/\.?[a-z0-9_][a-z0-9_.@+-]*)+$/i;
const ONE_LINE = /^\P{Cc}+$/u;
const AMOUNT = /^[0-9]{1,6}([kMG]|[KMG]i)$/;

/** Rejects values that are unsafe in a container's configuration files. @throws QuorateError InvalidDefinition */
export function checkContainer(guest: Container): void {
  const { spec } = guest;
  const refuse = (why: string) => invalid(`guest "${guest.name}": ${why}`);
  const check = (field: string, isValid: (text: string) => boolean, ...texts: (string | undefined)[]) => {
    const bad = texts.find((text) => text !== undefined && !isValid(text));
    if (bad !== undefined) throw refuse(`${JSON.stringify(bad.slice(0, 80))} is not valid in ${field}; correct it`);
  };
  check("container.hostname", like(DOMAIN), spec.hostname);
  check("container.swap", like(AMOUNT), spec.swap);
  check("container.searchDomains", like(DOMAIN), ...(spec.searchDomains ?? []));
  check("container.nameservers", (text) => familyOf(text) !== 0, ...(spec.nameservers ?? []));
  check("container.sshKeys", (key) => ONE_LINE.test(key.trim()), ...(spec.sshKeys ?? []));
  for (const network of spec.networks ?? []) {
    const field = "container.networks";
    check(field, like(INTERFACE), network.name, network.bridge);
    check(field, like(MAC_ADDRESS), network.macAddress);
    check(field, (text) => isPrefixed(text, 4), network.address);
    check(field, (text) => isPrefixed(text, 6), network.ipv6Address);
    check(field, (text) => familyOf(text) === 4, network.gateway);
    check(field, (text) => familyOf(text) === 6, network.ipv6Gateway);
  }
  const folders = spec.hostFolders ?? [];
  check("container.hostFolders", like(PATH), ...folders.flatMap(({ hostPath, mountPath }) => [hostPath, mountPath]));
  check("volumes[].mountPath", like(PATH), ...Object.values(spec.mountPaths ?? {}));
  const paths = [...guest.volumes.map(({ volume }) => mountPathOf(guest, volume)), ...folders.map((f) => f.mountPath)];
  const twice = paths.find((path, i) => paths.indexOf(path) !== i);
  if (twice !== undefined) throw refuse(`two mounts use the path ${twice}; give each a mountPath of its own`);
  if (!paths.includes("/") && spec.config === undefined) throw refuse("it has no root; add a volume without mountPath");
  if (idMapOf(spec) !== undefined && !(["User", "Group"] as const).every((kind) => isSound(rangesOf(spec, kind))))
    throw refuse("container.idMap must map id 0, not to the host's root, and no id twice; recreate the Guest");
}

function isSound(ranges: readonly GuestIdMapping[]): boolean {
  const overlap = (side: "containerId" | "hostId") =>
    ranges.some((a, i) => ranges.slice(i + 1).some((b) => a[side] < b[side] + b.count && b[side] < a[side] + a.count));
  return (
    ranges.some(({ containerId }) => containerId === 0) &&
    ranges.every(({ hostId }) => hostId > 0) &&
    !overlap("containerId") &&
    !overlap("hostId")
  );
}

function like(pattern: RegExp): (text: string) => boolean {
  return (text) => pattern.test(text);
}

function familyOf(address: string): number {
  return address.includes("%") ? 0 : isIP(address);
}

function isPrefixed(text: string, family: 4 | 6): boolean {
  const [, address = "", length] = /^(.+)\/([0-9]{1,3})$/.exec(text) ?? [];
  return familyOf(address) === family && Number(length) <= (family === 4 ? 32 : 128);
}
