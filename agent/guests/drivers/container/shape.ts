import type { GuestContainer, GuestIdMapping } from "../../../../crds/index.ts";
import { PATHS } from "../../../runtime/index.ts";
import type { GuestDefinition, GuestKey, GuestProcess, GuestShape } from "../driver.ts";
import { guestId } from "../names.ts";

/** The lxcpath, with containers' configs and logs. It is a tmpfs path, so LXC cannot start one after a host reset. */
export const CONTAINERS = PATHS.containers;

const DEFAULT_ID_MAP: readonly GuestIdMapping[] = [{ containerId: 0, hostId: 100_000, count: 65_536 }];

export interface ContainerSpec extends GuestContainer {
  /** Mount paths by volume name. The root volume has no entry. */
  readonly mountPaths?: Readonly<Record<string, string>>;
}

export interface Container extends GuestDefinition<ContainerSpec> {
  /** The number in each interface's veth name, saved after a hot-plug. Default: its position in `networks`. */
  readonly vethNumbers?: readonly number[];
}

/**
 * A container's identity and systemd unit. The unit has the same prefix as a machine's, so that the drop-in that delays
 * stopping machines at a host shutdown also applies to containers.
 */
export function containerProcess({ namespace, name }: GuestKey): GuestProcess {
  return { namespace, name, driver: "LXC", unit: `quorate-guest-${guestId({ namespace, name })}.container.service` };
}

/** Extracts from a container's Guest object what the LXC driver needs: its process identity and its settings. */
export const CONTAINER: GuestShape<ContainerSpec> = {
  process: ({ metadata: { name }, spec: { container } }, namespace) =>
    container && containerProcess({ namespace, name }),
  spec: ({ spec: { container, volumes = [] } }) => ({
    ...container,
    mountPaths: Object.fromEntries(volumes.flatMap(({ name, mountPath }) => (mountPath ? [[name, mountPath]] : []))),
  }),
};

export function folderOf(key: GuestKey): string {
  return `${CONTAINERS}/${guestId(key)}`;
}

/** The mapping of a container's uids and gids to the host's. Undefined for a privileged container. */
export function idMapOf({ privileged, idMap }: GuestContainer): readonly GuestIdMapping[] | undefined {
  return privileged === true ? undefined : (idMap ?? DEFAULT_ID_MAP);
}

export function rangesOf(spec: GuestContainer, kind: "User" | "Group"): GuestIdMapping[] {
  return (idMapOf(spec) ?? []).filter(({ type = kind }) => type === kind);
}

/** The host uid and gid to which the container's root user is mapped. */
export function rootIdsOf(spec: GuestContainer): { uid: number; gid: number } {
  const of = (kind: "User" | "Group") => rangesOf(spec, kind).find(({ containerId }) => containerId === 0)?.hostId ?? 0;
  return { uid: of("User"), gid: of("Group") };
}

export function mountPathOf({ spec: { mountPaths = {} } }: Container, volume: string): string {
  return Object.hasOwn(mountPaths, volume) ? (mountPaths[volume] ?? "/") : "/";
}

export function hostnameOf({ name, spec }: Container): string {
  return spec.hostname ?? name;
}
