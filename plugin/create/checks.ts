/** Validates a new guest against the cluster's nodes, storages and images, which the schema cannot do. Pure. */
import {
  bytesOf,
  type Cluster,
  type ClusterNode,
  type ClusterStorage,
  type GuestImage,
  type HAPolicy,
  policiesOf,
  type ReplicationPolicy,
} from "../../crds/index.ts";
import { bytes } from "../shared/age.ts";
import { usageError } from "../shared/failures.ts";
import { type ImageUse, useOf } from "./image-use.ts";
import { GUEST_LABEL, needsInstalling, type Request } from "./objects.ts";

export interface CreateContext {
  readonly cluster: Cluster;
  readonly nodes: readonly ClusterNode[];
  readonly images: readonly GuestImage[];
  readonly haPolicies: readonly HAPolicy[];
  readonly replicationPolicies: readonly ReplicationPolicy[];
}

export interface Verdict {
  readonly storageName: string;
  /** HA will start the guest, because of `--ha` or an HAPolicy. */
  readonly starts: boolean;
  readonly warnings: readonly string[];
}

/** Checks a new guest's options against the cluster, and chooses its storage. @throws QuorateError Usage */
export function check(request: Request, context: CreateContext): Verdict {
  const { name, node, copies } = request;
  const { storages = [] } = context.cluster.spec;
  const storage = storageOf(request.storage, storages);
  const extra = (request.extraDisk ?? []).map(({ storageName = storage.name }) => storageOf(storageName, storages));
  const local = [storage, ...extra].filter(({ shared }) => shared !== true);
  for (const each of [storage, ...extra]) {
    const nodes = nodesWith(each, context.nodes);
    if (node !== undefined && !nodes.includes(node))
      throw usageError(`--node ${node} is not a node with storage "${each.name}"; ${choices(nodes)}`);
  }
  if (request.isContainer) checkContainer(storage, context.nodes);
  checkImages(request, context.images);
  checkTemplate(request);
  checkBridge(request.bridge, context.nodes);
  const labelled = { metadata: { labels: { [GUEST_LABEL]: name } } };
  const policy = policiesOf(labelled, context.replicationPolicies)[0]?.metadata.name;
  if (copies > 0) for (const each of local.length > 0 ? local : [storage]) checkCopies(copies, each, context.nodes);
  // `--copies` creates a ReplicationPolicy named after the guest. Refuse if another policy already selects the guest.
  if (copies > 0 && policy !== undefined && policy !== name)
    throw usageError(`ReplicationPolicy "${policy}" selects ${name} and decides on its copies; leave out --copies`);
  const starts = request.ha === true || policiesOf(labelled, context.haPolicies).length > 0;
  const hasLogin = request.sshKeys.length > 0 || request.password !== undefined || request.userData !== undefined;
  const isStuck = starts && copies === 0 && policy === undefined && local.length > 0;
  const warnings = [
    ...(isStuck ? [`${name} has no copy, so it cannot fail over; --copies 1 makes one`] : []),
    ...(hasLogin || request.isContainer || request.windows || needsInstalling(request) || request.template !== undefined
      ? []
      : ["a cloud image allows no login without --ssh-key, --password-stdin or --user-data"]),
  ];
  return { storageName: storage.name, starts, warnings };
}

/** Throws a usage error unless the storage can be replicated, and enough nodes have it for that many copies. */
export function checkCopies(copies: number, storage: ClusterStorage, nodes: readonly ClusterNode[]): void {
  const { length } = nodesWith(storage, nodes);
  if (storage.type === "Directory")
    throw usageError(`storage "${storage.name}" is a Directory, which is not replicated; leave out --copies`);
  if (copies >= length)
    throw usageError(
      `--copies ${copies} needs ${copies + 1} nodes with storage "${storage.name}", and the cluster has ${length}`,
    );
}

function nodesWith({ nodeNames }: ClusterStorage, nodes: readonly ClusterNode[]): string[] {
  return namesOf(nodes).filter((name) => nodeNames?.includes(name) !== false);
}

/** Checks `--address` against the GuestTemplate. A mismatch would otherwise show only after the Guest is created. */
function checkTemplate({ template, address }: Request): void {
  if (template === undefined) return;
  const [card] = (template.spec.machine ?? template.spec.container)?.networks ?? [];
  const named = `GuestTemplate "${template.metadata.name}"`;
  if (address !== undefined && card === undefined)
    throw usageError(`${named} has no network card; leave out --address`);
  if (address !== undefined && template.spec.machine !== undefined && template.spec.machine.cloudInit === undefined)
    throw usageError(`${named} has no cloudInit, which would set an address; leave out --address`);
  if (address === undefined && card?.gateway !== undefined)
    throw usageError(`${named} has a gateway, so it needs --address`);
}

function storageOf(storage: string | undefined, storages: readonly ClusterStorage[]): ClusterStorage {
  const [found, other] = storages.filter(({ name }) => storage === undefined || name === storage);
  if (found !== undefined && other === undefined) return found;
  if (storages.length === 0) throw usageError("the Cluster has no storage for the disk; add one to spec.storages");
  const problem = storage === undefined ? "--storage is missing" : `the Cluster has no storage "${storage}"`;
  throw usageError(`${problem}; ${choices(storages.map(({ name }) => name))}`);
}

function checkContainer({ name, type }: ClusterStorage, nodes: readonly ClusterNode[]): void {
  if (type === "Directory") throw usageError(`storage "${name}" is a Directory; a container needs ZFS or Btrfs`);
  // Refuse a container only if every node reports that it lacks LXC. A node that has not reported yet may have LXC.
  if (
    nodes.length > 0 &&
    nodes.every(({ status }) => status?.machines !== undefined && status.containers === undefined)
  )
    throw usageError("no node has LXC; install lxc on the hosts");
}

/** What an image of each type is, and how to use it. */
const USES: Readonly<Record<ImageUse, string>> = {
  Disk: "a machine's disk; give it to create guest with --image",
  ISO: "an ISO; install a machine from it with --iso",
  Container: "a container's root file system; give it to create container",
};

function imageFor(wanted: ImageUse, name: string, namespace: string, images: readonly GuestImage[]): GuestImage {
  const found = images.find(({ metadata }) => metadata.name === name);
  if (found === undefined) {
    const fitting = images.filter((image) => (useOf(image) ?? wanted) === wanted);
    const others = fitting.length === 0 ? "apply one (docs/how-to/guests.md)" : choices(namesOf(fitting));
    const file = wanted === "ISO" ? "use kubectl quorate image upload" : "name a file on the hosts with --image-file";
    throw usageError(`namespace "${namespace}" has no GuestImage "${name}"; ${others}, or ${file}`);
  }
  const use = useOf(found) ?? wanted;
  if (use !== wanted) throw usageError(`GuestImage "${name}" is ${USES[use]}`);
  return found;
}

function checkImages(request: Request, images: readonly GuestImage[]): void {
  const { image, imageFile = "", iso = [], disk, namespace, isContainer } = request;
  if (/\.iso(\.(xz|gz|zst))?$/i.test(imageFile))
    throw usageError(`${imageFile} is ${USES.ISO}, after kubectl quorate image upload`);
  for (const name of iso) imageFor("ISO", name, namespace, images);
  if (image === undefined) return;
  const found = imageFor(isContainer ? "Container" : "Disk", image, namespace, images);
  const current = found.status?.nodes?.filter((each) => each.observedGeneration === found.metadata.generation);
  const size = Math.max(0, ...(current ?? []).map(({ sizeBytes = 0 }) => sizeBytes));
  if (disk !== undefined && size > bytesOf(disk))
    throw usageError(
      `--disk ${disk} is smaller than image "${image}" (${bytes(size)}); give at least ${Math.ceil(size / 2 ** 30)}Gi`,
    );
}

/** Throws a usage error if every node reports that it lacks the network bridge. */
export function checkBridge(bridge: string | undefined, nodes: readonly ClusterNode[]): void {
  // A node whose status does not list its network bridges yet is assumed to have the requested one.
  const mayHaveIt = ({ status }: ClusterNode) => status?.machines?.bridges?.includes(bridge ?? "") !== false;
  if (bridge === undefined || nodes.length === 0 || nodes.some(mayHaveIt)) return;
  const others = [...new Set(nodes.flatMap(({ status }) => status?.machines?.bridges ?? []))];
  const remedy = others.length === 0 ? "" : `, or ${choices(others)}`;
  throw usageError(`no node has a bridge "${bridge}"; create it on the hosts${remedy}`);
}

function namesOf(objects: readonly { metadata: { name: string } }[]): string[] {
  return objects.map(({ metadata }) => metadata.name);
}

function choices(names: readonly string[]): string {
  return names.length === 0 ? "none exists" : `choose ${names.join(" or ")}`;
}
