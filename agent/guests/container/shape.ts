import type { GuestContainer, GuestIdMapping } from "../../../crds/index.ts";
import { PATHS } from "../../runtime/index.ts";
import type { GuestDefinition, GuestKey, GuestProcess, GuestShape } from "../driver.ts";
import { guestId } from "../names.ts";

/**
 * LXC's path: it has a folder for each container, with its configuration and its logs. In memory, so nothing there can
 * start after a reset.
 */
export const CONTAINERS = PATHS.containers;

const DEFAULT_ID_MAP: readonly GuestIdMapping[] = [{ containerId: 0, hostId: 100_000, count: 65_536 }];

export interface ContainerSpec extends GuestContainer {
  /** By the name of the volume. The root has none. */
  readonly mountPaths?: Readonly<Record<string, string>>;
}

export interface Container extends GuestDefinition<ContainerSpec> {
  /**
   * Only in the record of a running container: the number in the name of each veth. Default: the interface's place in
   * the list.
   */
  readonly vethNumbers?: readonly number[];
}

/** The unit begins as that of a machine, so that the same drop-in orders it before the host's shutdown. */
export function containerProcess({ namespace, name }: GuestKey): GuestProcess {
  return { namespace, name, driver: "LXC", unit: `quorate-guest-${guestId({ namespace, name })}.container.service` };
}

/** System containers. */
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

/** Undefined for a privileged container. */
export function idMapOf({ privileged, idMap }: GuestContainer): readonly GuestIdMapping[] | undefined {
  return privileged === true ? undefined : (idMap ?? DEFAULT_ID_MAP);
}

export function rangesOf(spec: GuestContainer, kind: "User" | "Group"): GuestIdMapping[] {
  return (idMapOf(spec) ?? []).filter(({ type = kind }) => type === kind);
}

/** The ids that the container's root has on the host. */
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
