/** What agents, controllers and the plugin share about containers. Pure. */
import type { ClusterContainers, GuestContainer, GuestNetwork, GuestSpec } from "../types.ts";

export function networksOf({ machine, container }: GuestSpec): readonly Omit<GuestNetwork, "model">[] {
  return (machine ?? container)?.networks ?? [];
}

/**
 * A container's spec for a clone, without its image, host name and addresses. Drops `config` and makes host folders
 * read-only, because either could let the clone modify the original's data.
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

/** Why the Cluster forbids the container's privileges or host folders, with the remedy. Undefined if allowed. */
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
