/** The administrator who does what conditions advise, as far as the simulated hosts make that safe. */
import {
  ADOPT_ANNOTATION,
  adoptOn,
  CLUSTER_NODES,
  CLUSTERS,
  decidedOf,
  findCondition,
  GUESTS,
  HA_RESOURCES,
  HOST_OFF_ANNOTATION,
  STORE_WENT_BACK,
} from "../crds/index.ts";
import { change, create, remove } from "./administration.ts";
import { declaredObjects, NAMESPACE } from "./cluster-objects.ts";
import type { Health } from "./disks/health.ts";
import { nodesByAffinity } from "./eligible-nodes.ts";
import { mishap } from "./mishaps.ts";
import type { Stage } from "./stage.ts";

/** How long the administrator waits for a host to return after an etcd restore. */
const PATIENCE_MS = 25_000;

/** Accounts for the absent nodes that the Cluster waits for after an etcd restore. */
export function accountForAbsentNodes(world: Stage, health: Health, confirmOff: (node: string) => void): void {
  if (health.restoredAt === -Infinity || world.time.now - health.restoredAt < PATIENCE_MS) return;
  removeHostlessNodes(world);
  const { message = "" } = findCondition(world.api.all(CLUSTERS)[0], STORE_WENT_BACK) ?? {};
  const [, name] = /confirm-off ([\w-]+)/.exec(message) ?? [];
  // A host that is merely cut off is never confirmed.
  if (name === undefined || !health.isOff(name, PATIENCE_MS)) return;
  const { annotations = {} } = world.api.peek(CLUSTER_NODES, { namespace: NAMESPACE, name })?.metadata ?? {};
  if (!(HOST_OFF_ANNOTATION in annotations)) confirmOff(name);
}

/** Removes a volume again that an etcd restore has brought back, if it keeps its guest from starting. */
export function removeRevivedVolumes(world: Stage): void {
  for (const [name, { returned }] of world.disks.writers) {
    if (returned.size === 0) continue;
    const key = { namespace: NAMESPACE, name };
    const { reason, message = "" } = findCondition(world.api.peek(HA_RESOURCES, key), "Fresh") ?? {};
    const [, volume = ""] = /^volume "(.*?)" was added again/.exec(message) ?? [];
    if (reason !== "ConsentNeeded" || !returned.has(volume)) continue;
    const volumes = world.api.peek(GUESTS, key)?.spec.volumes?.filter((each) => each.name !== volume);
    change(world, GUESTS, name, { spec: { volumes } });
  }
}

/** Follows the advice that can wait until the faults are repaired. */
export function followAdvice(world: Stage): void {
  adoptCluster(world);
  applyErasedNodes(world);
  applyErasedGroups(world);
  removeHostlessNodes(world);
  correctInitialNodes(world);
  adoptWithoutHostless(world);
}

function adoptCluster(world: Stage): void {
  const [cluster] = world.api.all(CLUSTERS);
  if (findCondition(cluster, "Adopted")?.reason === "NotAdopted") mishap({ op: "cluster.adopt" }, world);
}

function advises({ api }: Stage, node: string, remedy: string): boolean {
  return [STORE_WENT_BACK, "ConfigInSync"]
    .map((type) => findCondition(api.all(CLUSTERS)[0], type)?.message ?? "")
    .some((message) => message.includes(`node ${node} `) && message.includes(remedy));
}

function applyErasedNodes(world: Stage): void {
  for (const { type, object } of declaredObjects(world.scenario)) {
    const { name } = object.metadata;
    if (type.kind !== "ClusterNode" || !world.scenario.nodes[name]?.joined) continue;
    if (!world.api.peek(type, object.metadata) && advises(world, name, "apply its ClusterNode"))
      create(world, type, object);
  }
}

/** Applies an HAGroup again that was absent from the backup of etcd, if an HAResource waits for it. */
function applyErasedGroups(world: Stage): void {
  const waiting = world.api.all(HA_RESOURCES).filter((one) => findCondition(one, "Ready")?.reason === "GroupNotFound");
  for (const { type, object } of declaredObjects(world.scenario)) {
    if (type.kind !== "HAGroup" || world.api.peek(type, object.metadata)) continue;
    if (waiting.some(({ spec }) => spec.groupName === object.metadata.name)) create(world, type, object);
  }
}

/** Deletes the ClusterNodes without a host, if the controllers cannot know that those never joined. */
function removeHostlessNodes(world: Stage): void {
  const { api, recorder, scenario } = world;
  const hostless = api
    .all(CLUSTER_NODES)
    .flatMap(({ metadata: { name } }) => (scenario.nodes[name]?.joined === false ? name : []));
  if (!hostless.some((name) => advises(world, name, "delete its ClusterNode"))) return;
  const hadOverride = scenario.batches.some(({ ops }) => ops.some((op) => op.expected_votes !== undefined));
  if (!hadOverride && !recorder.events.some(({ kind }) => kind === "config.erased")) return;
  for (const name of hostless) remove(world, CLUSTER_NODES, name);
}

/** A recreated Guest without disks is a new one. It waits if the user's own rules forbid its `initialNodeName`. */
function correctInitialNodes(world: Stage): void {
  for (const guest of world.api.all(GUESTS)) {
    const { name } = guest.metadata;
    if (findCondition(guest, "Ready")?.reason !== "InitialNodeNotPossible" || world.disks.writers.has(name)) continue;
    if (nodesByAffinity(name, world).every((node) => node.name !== guest.spec.initialNodeName))
      change(world, GUESTS, name, { spec: { initialNodeName: null } });
  }
}

/** Confirms an adoption that waits only for nodes whose hosts never joined, with the command in its condition. */
function adoptWithoutHostless(world: Stage): void {
  for (const guest of world.api.all(GUESTS)) {
    const { name, uid = "" } = guest.metadata;
    const { message = "" } = findCondition(guest, "Ready") ?? {};
    const [, silent, node] = /bring (.*) back, or continue without it: .* --node ([\w-]+)/.exec(message) ?? [];
    if (node === undefined || decidedOf(guest) !== "Adopt") continue;
    if (silent?.split(", ").every((each) => !world.scenario.nodes[each]?.joined))
      change(world, GUESTS, name, { metadata: { uid, annotations: { [ADOPT_ANNOTATION]: adoptOn(uid, node) } } });
  }
}
