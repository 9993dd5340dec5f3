/** A mirrored guest's definition (its spec and settings): the primary builds it, and the standby validates it. Pure. */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  backedUpVolumes,
  bytesOf,
  type ClusterPeer,
  type Guest,
  type GuestSpec,
  type HAResource,
  instanceIdOf,
  isActiveJob,
  isDetachedElsewhere,
  type MirroredDefinition,
  type MirroredVolume,
  macAddressFor,
  type PeerPrivilege,
  parseRequest,
  placedVolumes,
  type ReplicationJob,
  wasNeverUsed,
} from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";

/** The fields of a guest's spec and settings that a mirror carries. Others are neither sent nor accepted. */
const PORTABLE = {
  spec: [
    ...["runStrategy", "onBoot", "startOrder", "startDelaySeconds", "stopTimeoutSeconds"],
    ...["readinessProbe", "resources", "service"],
  ],
  volume: ["name", "storageName", "size", "bootOrder", "bus", "mountPath", "replicate", "ifMissing", "readOnly"],
  machine: [
    ...["driver", "kernel", "initrd", "commandLine", "networks", "firmware", "secureBoot", "tpm", "stateGeneration"],
    ...["operatingSystem", "cpuModel", "machineType", "uuid", "freezeTimeoutSeconds", "agent", "xml", "hotPlug"],
    "freeze",
  ],
  // Do not mirror references to cloud-init Secrets: writing one to a Guest requires permission to read the Secret. The
  // peer does not need them, because cloud-init has already configured the guest's disks.
  cloudInit: ["user", "sshKeys", "nameservers"],
  container: [
    ...["privileged", "idMap", "nesting", "keyctl", "swap", "hostname", "nameservers", "searchDomains", "sshKeys"],
    ...["networks", "hostFolders", "config"],
  ],
  ha: [
    "state",
    "groupName",
    "maxRestarts",
    "maxRelocations",
    "recoveryPriority",
    "maxDataAgeSeconds",
    "failoverPolicy",
    "failback",
    "stopTimeoutSeconds",
  ],
  // Not `onTargetFailure`: a firewall admits sessions only after the first such job, so `Pause` could block a recovery.
  job: ["schedule", "timeZone", "intervalSeconds", "bandwidth", "retention", "mode"],
} as const;

const PRIVILEGED: Readonly<Record<PeerPrivilege, (spec: GuestSpec) => Record<string, unknown>>> = {
  HostFiles: ({ machine, container }) => ({
    "machine.kernel": machine?.kernel,
    "machine.initrd": machine?.initrd,
    "container.hostFolders": container?.hostFolders,
  }),
  RawConfig: ({ machine, container }) => ({
    "machine.xml": machine?.xml,
    "container.config": container?.config,
    "container.privileged": container?.privileged || undefined,
    "container.idMap": container?.idMap,
  }),
  Services: ({ service }) => ({ service }),
  VLANs: (spec) =>
    Object.fromEntries(
      networksOf(spec).flatMap(({ name, vlan, trunk }) => [
        [`the VLAN of network "${name}"`, vlan],
        [`the trunk of network "${name}"`, trunk],
      ]),
    ),
};

export function volumesToSend(guest: Guest): MirroredVolume[] {
  return backedUpVolumes(guest).map(({ name, storageName, size }) => ({ name, storageName, size }));
}

/** Serializes the guest's definition for the peer. `allJobs` may include other guests' jobs. */
export function describe(
  guest: Guest,
  resource: HAResource | undefined,
  allJobs: readonly ReplicationJob[] = [],
): string {
  const { metadata, spec, status = {} } = guest;
  const { name, namespace = "" } = metadata;
  const isAsked = parseRequest(guest)?.action === "Start" || status.lifecycle?.requestedState === "Started";
  const isWanted = isAsked || status.state === "Running";
  const kept = { Always: true, Halted: false, Manual: isWanted }[spec.runStrategy ?? "Manual"];
  const { generationId: _, ...hardware } = status.hardware ?? {};
  // The peer uses the first job for a node that already has a copy, and may lack nodes for the last ones.
  const isSync = (job: ReplicationJob) => Number(job.spec.mode === "Synchronous");
  const jobs = allJobs
    .filter((job) => job.spec.guestName === name && isActiveJob(job))
    .sort((a, b) => isSync(b) - isSync(a) || a.metadata.name.localeCompare(b.metadata.name));
  // Omit unused volumes with a `source`, and volumes detached on another node: a promotion would create them empty.
  const volumes =
    spec.volumes &&
    placedVolumes(guest).filter(
      ({ name, source }) => !(source && wasNeverUsed(guest, name)) && !isDetachedElsewhere(guest, name),
    );
  const definition = {
    labels: metadata.labels,
    // Pin generated MAC addresses, which depend on the namespace and vmid and would differ at the peer.
    spec: withNetworks(portable({ ...spec, ...(volumes && { volumes }) }), (network) => ({
      macAddress: network.macAddress ?? macAddressFor(`${namespace}.${name}`, status.vmid ?? 0, network.name, sha256),
    })),
    volumes: volumesToSend(guest),
    hardware: status.hardware && hardware,
    instanceId: spec.machine?.cloudInit && instanceIdOf(guest),
    ha: resource?.spec,
    jobs: jobs.length > 0 ? jobs.map((job) => picked(job.spec, PORTABLE.job)) : undefined,
    isStarted: resource === undefined ? kept : resource.spec.state === "Started",
  };
  return JSON.stringify(definition);
}

export function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** The volumes in a peer's guest definition, mapped to this site's storages. @throws QuorateError NotAccepted */
export function acceptedVolumes(text: string, peer: ClusterPeer): MirroredVolume[] {
  return reading(text, ({ volumes }) =>
    volumes.map(({ name, storageName, size }) => {
      const isSound = volumes.length <= 64 && typeof name === "string" && NAME.test(name);
      if (!isSound || typeof size !== "string" || !/^[0-9]{1,18}([kMGTP]|[KMGTP]i)?$/.test(size)) throw new TypeError();
      return { name, storageName: mapped("storage", storageName, peer), size };
    }),
  );
}

/**
 * Parses a peer's definition, maps its storages and bridges, and enforces the ClusterPeer's privileges. The API server
 * has not validated the result.
 * @param local the guest's existing spec at this site. Values that it already has need no privilege.
 * @throws QuorateError NotAccepted
 */
export function accepted(text: string, peer: ClusterPeer, local: GuestSpec | undefined): MirroredDefinition {
  return reading(text, ({ spec: theirs, labels = {}, hardware, instanceId, ha, jobs, isStarted }) => {
    const { volumes = [], ...rest } = withNetworks(portable(theirs), ({ bridge }) => ({
      bridge: mapped("bridge", bridge, peer),
    }));
    const spec = {
      ...rest,
      volumes: volumes.map((volume) => ({ ...volume, storageName: mapped("storage", volume.storageName, peer) })),
    };
    requirePrivileges(spec, peer, local);
    const identifiers = hardware === undefined ? [] : [hardware.machineType, hardware.cpuModel, hardware.uuid ?? "0"];
    if (
      ![...identifiers, instanceId ?? "0"].every(
        (identifier) => typeof identifier === "string" && /^\w[\w.-]{0,199}$/.test(identifier),
      )
    )
      throw new TypeError();
    return {
      spec,
      volumes: acceptedVolumes(text, peer),
      // A peer must not set Quorate's own labels, which control how objects are treated.
      labels: Object.fromEntries(Object.entries(labels).filter(([key]) => !key.startsWith("quorate.dev/"))),
      ...(hardware && { hardware }),
      ...(instanceId && { instanceId }),
      ...(ha && { ha: picked(ha, PORTABLE.ha) }),
      ...(jobs && { jobs: jobs.map((job) => picked(job, PORTABLE.job)) }),
      isStarted: isStarted === true,
    };
  });
}

/** Applies the peer's mirrored fields to the local spec, and keeps the site-specific ones. */
export function merged(local: GuestSpec, theirs: GuestSpec): GuestSpec {
  const { machine, container, volumes = [] } = theirs;
  const ownMachine = omitted(local.machine ?? {}, [...PORTABLE.machine, "cloudInit"]);
  const references = omitted(local.machine?.cloudInit ?? {}, PORTABLE.cloudInit);
  const cloudInit = machine?.cloudInit && { ...references, ...machine.cloudInit };
  const mergedVolume = (volume: (typeof volumes)[number]) => {
    const own = local.volumes?.find(({ name }) => name === volume.name);
    // Keep the local size if it is larger: volumes cannot shrink, and the peer may have missed a resize at this site.
    const isLarger = own !== undefined && bytesOf(own.size) > bytesOf(volume.size);
    return { ...omitted(own ?? {}, PORTABLE.volume), ...volume, ...(isLarger && { size: own.size }) };
  };
  return {
    ...omitted(local, [...PORTABLE.spec, "machine", "container"]),
    ...theirs,
    volumes: volumes.map(mergedVolume),
    ...(machine && { machine: { ...ownMachine, ...machine, ...(cloudInit && { cloudInit }) } }),
    ...(container && { container: { ...omitted(local.container ?? {}, PORTABLE.container), ...container } }),
  };
}

/** Parses and reads a peer's definition, and converts errors from malformed input to NotAccepted. */
function reading<T>(text: string, read: (definition: MirroredDefinition) => T): T {
  try {
    return read(JSON.parse(text) as MirroredDefinition);
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    throw new QuorateError("NotAccepted", "the definition that the peer sent cannot be read; upgrade the older site");
  }
}

function portable(spec: GuestSpec): GuestSpec {
  const { volumes, machine, container } = spec;
  const cloudInit = machine?.cloudInit && picked(machine.cloudInit, PORTABLE.cloudInit);
  return {
    ...picked(spec, PORTABLE.spec),
    ...(volumes && { volumes: volumes.map((volume) => picked(volume, PORTABLE.volume)) }),
    ...(machine && { machine: { ...picked(machine, PORTABLE.machine), ...(cloudInit && { cloudInit }) } }),
    ...(container && { container: picked(container, PORTABLE.container) }),
  };
}

function requirePrivileges(
  spec: GuestSpec,
  { metadata, spec: { accept } }: ClusterPeer,
  local: GuestSpec | undefined,
): void {
  for (const [privilege, fieldsOf] of Object.entries(PRIVILEGED)) {
    if (accept?.privileges?.includes(privilege as PeerPrivilege)) continue;
    const had = local === undefined ? {} : fieldsOf(local);
    for (const [field, value] of Object.entries(fieldsOf(spec)))
      if (value !== undefined && !isDeepStrictEqual(value, had[field]))
        throw new QuorateError(
          "NotAccepted",
          `its definition sets ${field.slice(0, 100)}; if you trust the peer with that, add ${privilege} to accept.privileges of ClusterPeer "${metadata.name}"`,
        );
  }
}

function mapped(what: "storage" | "bridge", theirs: string, { metadata, spec }: ClusterPeer): string {
  const to = spec.accept?.[`${what}s`]?.find(({ from }) => from === theirs)?.to;
  if (to !== undefined) return to;
  throw new QuorateError(
    "NotAccepted",
    `${what} ${JSON.stringify(theirs).slice(0, 64)} is not in accept.${what}s of ClusterPeer "${metadata.name}"; add it there`,
  );
}

interface Network {
  readonly name: string;
  readonly bridge: string;
  readonly macAddress?: string;
  readonly vlan?: number;
  readonly trunk?: string[];
}

function networksOf({ machine, container }: GuestSpec): Network[] {
  return [...(machine?.networks ?? []), ...(container?.networks ?? [])];
}

function withNetworks(spec: GuestSpec, change: (network: Network) => Partial<Network>): GuestSpec {
  const { machine, container } = spec;
  const changed = <T extends Network>(networks: T[]) => networks.map((network) => ({ ...network, ...change(network) }));
  return {
    ...spec,
    ...(machine?.networks && { machine: { ...machine, networks: changed(machine.networks) } }),
    ...(container?.networks && { container: { ...container, networks: changed(container.networks) } }),
  };
}

function picked<T extends object>(object: T, names: readonly string[]): T {
  return Object.fromEntries(Object.entries(object).filter(([name]) => names.includes(name))) as T;
}

function omitted(object: object, names: readonly string[]): object {
  return Object.fromEntries(Object.entries(object).filter(([name]) => !names.includes(name)));
}
