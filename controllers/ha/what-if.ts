/** Predicts what losing or draining hosts would do, by running the CRM's logic with simulated agents. Pure. */
import { bytesOf, NEWEST, UNKNOWN_TIME } from "../../crds/index.ts";
import { named } from "../../lib/named.ts";
import type { ClusterObjects } from "./objects.ts";
import {
  type CrmState,
  type CrmView,
  crmStep,
  DEFAULT_CRM_PARAMETERS,
  type GuestRecord,
  type GuestView,
  type NodeVerdict,
  type NodeView,
  place,
  type World,
  worldOf,
} from "./step/index.ts";

export interface Hypothesis {
  readonly lose: readonly string[];
  readonly drain: readonly string[];
}

/** The predicted outcome for one affected running guest. */
export interface GuestOutcome {
  readonly guest: string;
  readonly from: string;
  /** `Stays` means that the guest keeps running on a drained node. */
  readonly outcome: "Recovered" | "Moved" | "Down" | "Stays";
  readonly to?: string;
  /** The age of the copy that a recovery would use, if known. */
  readonly ageOfDataSeconds?: number;
  /** The node that has this copy, if it is not `to`. */
  readonly dataFrom?: string;
  /** Why the guest cannot be moved or recovered. */
  readonly reason?: "NoQuorum" | "NotUnderHA" | "NotGuarded" | "NoNode" | "LiveOnly";
  /** With the reason `LiveOnly`: why the guest cannot migrate live. */
  readonly moveBlockedBy?: string;
  /** With the reason `NoNode`: why each other node is unsuitable. */
  readonly verdicts?: Readonly<Record<string, NodeVerdict>>;
}

export interface NodeMemory {
  readonly node: string;
  /** The total configured memory of the guests that would run on the node. */
  readonly neededBytes: number;
  readonly memoryBytes: number;
}

export interface Forecast {
  readonly quorate: boolean;
  readonly guests: readonly GuestOutcome[];
  /** The nodes that would receive guests, and then have less memory than their guests are configured with. */
  readonly overcommitted: readonly NodeMemory[];
}

interface Moment {
  readonly state: CrmState;
  readonly view: CrmView;
}

/** The limit on `crmStep` calls when simulating a node's loss or drain. A failover and its later moves need fewer. */
const MOST_STEPS = 64;
const STEP_MS = 10_000;

/** Predicts the effect of losing or draining nodes. `present` is the CRM's current state, from `onRecord`. */
export function whatIf(objects: ClusterObjects, present: Moment, hypothesis: Hypothesis, wallMs: number): Forecast {
  const quorate = keepsQuorum(objects, hypothesis.lose, present.view);
  const { holders, ...end } = play({
    state: present.state,
    view: { ...applyHypothesis(present.view, hypothesis), quorate },
  });
  const world = worldOf(end.state, end.view);
  const needed = new Map<string, number>();
  const guests = objects.guests.flatMap(({ metadata: { name: guest }, spec }): GuestOutcome[] => {
    const view = named(present.view.guests, guest);
    if (view?.running !== true) return [];
    const from = view.owner;
    const record = named(end.state.guests, guest);
    const to = record?.node ?? from;
    needed.set(to, (needed.get(to) ?? 0) + bytesOf(spec.resources.memory));
    const isLost = hypothesis.lose.includes(from);
    if (to !== from && !isLost) return [{ guest, from, to, outcome: "Moved" }];
    if (to !== from)
      return [{ guest, from, to, outcome: "Recovered", ...dataUsed(view, holders.get(guest), to, wallMs) }];
    if (!isLost && !hypothesis.drain.includes(from)) return [];
    const why = whyItStays({ id: guest, record, view, isLost }, objects, world);
    return [{ guest, from, outcome: isLost ? "Down" : "Stays", ...why }];
  });
  const overcommitted = [...new Set(guests.flatMap(({ to }) => to ?? []))].sort().flatMap((node) => {
    const memoryBytes = named(present.view.nodes, node)?.capacity.memory ?? 0;
    const neededBytes = needed.get(node) ?? 0;
    return memoryBytes > 0 && neededBytes > memoryBytes ? [{ node, neededBytes, memoryBytes }] : [];
  });
  return { quorate, guests, overcommitted };
}

/** The age and the place of the copy from which a guest would be recovered on the node `to`. */
function dataUsed(
  { data = {} }: GuestView,
  sender: string | undefined,
  to: string,
  wallMs: number,
): Pick<GuestOutcome, "ageOfDataSeconds" | "dataFrom"> {
  const holder = sender ?? to;
  const copy = named(data, holder);
  const time = copy?.is === "Older" ? copy.time : Infinity;
  // Round the age of an outdated copy up to 1 s, because `ageOfDataSeconds: 0` means that no data is lost.
  const least = time === Infinity ? 0 : 1;
  const age = time !== UNKNOWN_TIME && { ageOfDataSeconds: Math.max(least, Math.round((wallMs - time) / 1000)) };
  return { ...age, ...(holder !== to && { dataFrom: holder }) };
}

/** A guest that remains on a lost or drained node. `view` is its present, and `record` the predicted state. */
interface Stranded {
  readonly id: string;
  readonly view: GuestView;
  readonly record: GuestRecord | undefined;
  readonly isLost: boolean;
}

function whyItStays(
  { id, view, record, isLost }: Stranded,
  { resources }: ClusterObjects,
  world: World,
): Pick<GuestOutcome, "reason" | "moveBlockedBy" | "verdicts"> {
  const isUnderHa = resources.some((one) => one.metadata.name === id && one.spec.state !== "Ignored");
  if (record === undefined || view.withoutHa === "Unset" || (isLost && !isUnderHa)) return { reason: "NotUnderHA" };
  if (!world.view.quorate) return { reason: "NoQuorum" };
  if (isLost && record.state !== "Recovery") return { reason: "NotGuarded" };
  const { moveBlockedBy } = record;
  if (!isLost && moveBlockedBy !== undefined) return { reason: "LiveOnly", moveBlockedBy };
  const verdicts = [...place(id, record, isLost ? "receive" : "stay", world).verdicts()];
  return { reason: "NoNode", verdicts: Object.fromEntries(verdicts.filter(([node]) => node !== view.owner)) };
}

function keepsQuorum({ cluster, nodes }: ClusterObjects, lose: readonly string[], view: CrmView): boolean {
  const { totalVotes = 0, neededVotes = 1 } = cluster.status?.quorum ?? {};
  const lost = nodes.filter(({ metadata: { name } }) => lose.includes(name) && named(view.nodes, name)?.member);
  return lost.reduce((votes, { status }) => votes - (status?.votes ?? 0), totalVotes) >= neededVotes;
}

function applyHypothesis(view: CrmView, { lose, drain }: Hypothesis): CrmView {
  const fenced = { member: false, agentAlive: false, lease: "crm", fence: { proven: true, reasons: [] } } as const;
  const nodeOf = (name: string, node: NodeView): NodeView => {
    if (lose.includes(name)) return { ...node, ...fenced };
    return drain.includes(name) || node.maintenance ? { ...node, maintenance: true, agentMode: "Maintenance" } : node;
  };
  const nodes = Object.entries(view.nodes).map(([name, node]) => [name, nodeOf(name, node)]);
  // Simulate without load balancing, whose moves would not be caused by the loss or drain of the nodes.
  const { autoRebalance: _, ...policy } = view.policy;
  return { ...view, policy, nodes: Object.fromEntries(nodes) };
}

/** Simulates the CRM until nothing changes. `holders` has the node that first starts or sends each guest's data. */
function play({ state, view }: Moment): Moment & { holders: Map<string, string> } {
  const holders = new Map<string, string>();
  for (let step = 1; step <= MOST_STEPS; step++) {
    const result = crmStep(state, view, step * STEP_MS, DEFAULT_CRM_PARAMETERS);
    const guests = { ...view.guests };
    state = result.state;
    let isBusy = false;
    for (const [id, record] of Object.entries(state.guests)) {
      const guest = named(guests, id);
      const isAsked = record.command.action !== "None" && guest?.result?.uid !== record.command.uid;
      if (guest === undefined || !isAsked || named(view.nodes, record.node)?.agentAlive !== true) continue;
      if (!holders.has(id)) holders.set(id, record.node);
      guests[id] = afterCommand(guest, record);
      isBusy = true;
    }
    view = { ...view, guests };
    if (!isBusy && !result.effects.some(({ type }) => type === "setResource")) break;
  }
  return { state, view, holders };
}

function afterCommand(guest: GuestView, { node, target, state, command }: GuestRecord): GuestView {
  const result = { uid: command.uid, outcome: "Ok", nodeName: node, armed: true } as const;
  const data = guest.data && { data: { ...guest.data, [target ?? node]: NEWEST } };
  return { ...guest, ...data, result, owner: node, running: state === "Started" };
}
