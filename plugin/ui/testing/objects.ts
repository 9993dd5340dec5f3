/** Clusters for the page, with statuses as controllers and agents write them. */
import { join } from "node:path";
import { API_VERSION, crdManifests } from "../../../crds/index.ts";
import { EVENTS, type KubeClient, type ResourceType } from "../../../lib/kube/index.ts";
import { savedObjects } from "../../shared/saved-objects.ts";
import { agoOf, condition, labDrafts } from "../../testing/lab.ts";

export interface Draft {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: object;
  readonly status?: object;
}

const plurals = new Map(crdManifests().map(({ spec }) => [spec.names.kind, spec.names.plural]));
const BY_TEST = { fieldManager: "test" };

function typeOf(kind: string): ResourceType {
  return kind === "Event"
    ? EVENTS
    : { apiVersion: API_VERSION, kind, plural: plurals.get(kind) ?? "", namespaced: true };
}

/** Creates the objects, each with its status. */
export async function putAll(client: KubeClient, namespace: string, drafts: readonly Draft[]): Promise<void> {
  const waiting = [...drafts].reverse();
  const work = async () => {
    for (let draft = waiting.pop(); draft !== undefined; draft = waiting.pop()) {
      const { kind, metadata, status, ...rest } = draft;
      await client.create(typeOf(kind), { ...rest, metadata: { name: metadata.name, namespace } }, BY_TEST);
      if (status !== undefined) await setStatus(client, namespace, draft);
    }
  };
  await Promise.all(Array.from({ length: 6 }, work));
}

/** Merges the status into that of the object. */
export async function setStatus(
  client: KubeClient,
  namespace: string,
  { kind, metadata: { name }, status }: Draft,
): Promise<void> {
  await client.mergePatch(typeOf(kind), { namespace, name }, { status }, { ...BY_TEST, subresource: "status" });
}

/** The saved statuses of n1 and web1 after n1 was fenced, and the events of that failover. */
export function savedFailover(): { statuses: Draft[]; events: Draft[] } {
  const saved: Draft[] = savedObjects(join(import.meta.dirname, "../../testdata/failover.yaml"));
  return { statuses: saved.filter(({ status }) => status), events: saved.filter(({ kind }) => kind === "Event") };
}

/** What the agent of a healthy host reports of its load and its links. */
export function hostReport(hosts: number, load: number): object {
  const link = (number: number) => ({ number, peersUp: hosts - 1, peersTotal: hosts - 1, unreachedNodeIds: [] });
  return {
    capacity: { cpu: 32, memoryBytes: 2 ** 38 },
    usage: { cpuMillicores: Math.round(load * 20_000), memoryBytes: Math.round(load * 2 ** 38) },
    linkStatus: [link(0), link(1)],
  };
}

/** Machines `vm-1` and so on. The first `underHa` are under HA, with a copy on the next host. */
export function largeCluster(hosts: number, guests: number, underHa: number): Draft[] {
  const ago = agoOf(Date.now());
  const drafts = labDrafts(ago);
  const like = (kind: string, name: string, spec: object, status: object): Draft => {
    const model = drafts.find((draft) => draft.kind === kind);
    return { kind, metadata: { name }, spec: { ...model?.spec, ...spec }, status: { ...model?.status, ...status } };
  };
  const quorum = { quorate: true, expectedVotes: hosts, totalVotes: hosts, neededVotes: Math.floor(hosts / 2) + 1 };
  const nodes = Array.from({ length: hosts }, (_, index) => {
    const links = [0, 1].map((number) => ({ number, address: `10.6.${number}.${index + 1}` }));
    return like(
      "ClusterNode",
      `n${index + 1}`,
      {},
      { nodeId: index + 1, links, ...hostReport(hosts, 0.4 + (index % 5) / 14) },
    );
  });
  const machines = Array.from({ length: guests }, (_, index) => {
    const [name, nodeName, next] = [`vm-${index + 1}`, `n${(index % hosts) + 1}`, `n${((index + 1) % hosts) + 1}`];
    const copies = [{ nodeName: next, snapshotName: "quorate-1", creationTime: ago(41) }];
    const addresses = [`10.7.${index >> 8}.${index & 255}`];
    return [
      like("Guest", name, {}, { nodeName, lastNodeName: nodeName, vmid: 100 + index, addresses }),
      like(
        "HAResource",
        name,
        { groupName: undefined },
        { nodeName, conditions: [condition("Ready", "True", "Started")] },
      ),
      like(
        "ReplicationJob",
        `${name}.${next}`,
        { guestName: name, targetNodeName: next },
        { jobId: `${100 + index}-1`, sourceNodeName: nodeName, targetNodeName: next, copies },
      ),
    ].slice(0, index < underHa ? undefined : 1);
  });
  return [like("Cluster", "lab", {}, { quorum }), ...nodes, ...machines.flat()];
}
