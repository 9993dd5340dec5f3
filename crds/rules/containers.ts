/** What agents, controllers and the plugin share about containers. Pure. */
import type { ClusterContainers, GuestContainer, GuestNetwork, GuestSpec } from "../types.ts";

/** The interfaces of a machine or a container. */
export function networksOf({ machine, container }: GuestSpec): readonly Omit<GuestNetwork, "model">[] {
  return (machine ?? container)?.networks ?? [];
}

/**
 * Without its image, and all that two guests must not share. `config` and a writable host folder could lead it to the
 * original's data.
 */
export function cloneOfContainer({
  image: _image,
  hostname: _name,
  config: _config,
  hostFolders,
  networks,
  ...rest
}: GuestContainer): GuestContainer {
  const own = networks?.map(({ name, bridge, vlan, dhcp }) => ({
    name,
    bridge,
    ...(vlan !== undefined && { vlan }),
    ...(dhcp !== undefined && { dhcp }),
  }));
  const folders = hostFolders?.map((folder) => ({ ...folder, readOnly: true }));
  return { ...rest, ...(own && { networks: own }), ...(folders && { hostFolders: folders }) };
}

/** What the container wants of its host and the Cluster does not allow, with the remedy. */
export function whyNotAllowed(
  name: string,
  { privileged, hostFolders = [] }: GuestContainer,
  allowed: ClusterContainers | undefined,
): string | undefined {
  if (privileged === true && allowed?.allowPrivileged !== true)
    return `Guest "${name}" is a privileged container, which the Cluster does not allow; set its spec.containers.allowPrivileged`;
  for (const { hostPath, readOnly } of hostFolders) {
    const listed = allowed?.hostFolders?.find(({ path }) => path === hostPath);
    if (listed === undefined)
      return `Guest "${name}" mounts ${hostPath} of its host, which the Cluster does not allow; add it to its spec.containers.hostFolders`;
    if (listed.readOnly === true && readOnly !== true)
      return `Guest "${name}" may only read ${hostPath} of its host; set readOnly in its container.hostFolders`;
  }
  return undefined;
}
