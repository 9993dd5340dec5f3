/** The faults to inject during a live migration. `$source` and `$target` are placeholders for its two nodes. */
import type { Op } from "../scenario.ts";

export interface LiveFault {
  readonly ops: readonly Op[];
  /** Operations injected a third of the way through the fault's duration. */
  readonly soon?: readonly Op[];
  /** Operations that end the fault after `seconds`. */
  readonly ends?: readonly Op[];
  readonly seconds?: number;
  /** The fault may cause the migrating guest to restart. */
  readonly boots?: true;
  /** The fault makes the API server unreachable for longer than a live migration may keep the guest paused. */
  readonly lacksApi?: true;
  /** The fault recreates the Guest object. The guest keeps running, but a user must let the new object adopt it. */
  readonly needsPerson?: true;
}

const power = (node: string, on: boolean): Op => ({ op: "node.power", node, on });
const api = (up: boolean, more: object = {}): Op => ({ op: "api.reach", up, alone: true, ...more });
const link = (up: boolean): Op => ({ op: "transfer.link", node: "$target", up });
const lag = (ms: number): Op => ({ op: "api.ails", watch_lag_ms: ms });
const leader = { op: "leader.crash", seconds: 20, standby: false };

function ofHost(who: string): Record<string, LiveFault> {
  const node = `$${who}`;
  const [off, on] = [[power(node, false)], [power(node, true)]];
  const lasting = (op: string, seconds: number, more: object = {}): LiveFault => ({
    ops: [{ op, node, up: false }],
    ends: [{ op, node, up: true }],
    seconds,
    ...more,
  });
  const agent = { ops: [{ op: "agent.kill", node }], ends: [{ op: "agent.ensure", node }] };
  return {
    [`the ${who} loses power`]: { ops: off, ends: on, seconds: 60, boots: true },
    [`the ${who} is reset`]: { ops: off, ends: on, seconds: 5, boots: true },
    [`the ${who} is cut off`]: { ...lasting("node.network", 50, { boots: true }), ends: [{ op: "repair" }] },
    [`the ${who} loses its ring`]: lasting("node.ring", 50, { boots: true }),
    [`the ${who} shuts down`]: { ops: [{ op: "node.shutdown", node }], ends: on, seconds: 60, boots: true },
    [`the ${who} loses its pool`]: {
      ops: [{ op: "pool.lose", node }],
      ends: [{ op: "pool.mend", node }],
      seconds: 130,
      boots: true,
    },
    [`the ${who}'s agent dies`]: { ...agent, seconds: 15 },
    [`the ${who}'s agent restarts without the API server`]: {
      ops: [...agent.ops, api(false), ...agent.ends],
      ends: [api(true)],
      seconds: 30,
      lacksApi: true,
    },
    [`the ${who}'s agent stalls`]: {
      ops: [{ op: "agent.freeze", node }],
      ends: [{ op: "agent.thaw", node }],
      seconds: 20,
    },
    [`the ${who} loses the API server`]: {
      ops: [api(false, { nodes: [node], controllers: false })],
      ends: [api(true)],
      seconds: 30,
    },
  };
}

export function liveFaults(service: string): Record<string, LiveFault> {
  const want = (state: string): Op => ({ op: "service.want", service, state });
  const cancel = { op: "migration.delete" };
  const both = (on: boolean) => [power("$source", on), power("$target", on)];
  return {
    ...ofHost("source"),
    ...ofHost("target"),
    "both lose power": { ops: both(false), ends: both(true), seconds: 20, boots: true },
    "the link breaks": { ops: [link(false)], ends: [link(true)], seconds: 45 },
    "the link and the API server fail": { ops: [link(false), api(false)], ends: [link(true), api(true)], seconds: 20 },
    "the API server is away": { ops: [api(false)], ends: [api(true)], seconds: 40, lacksApi: true },
    "the target loses the API server, and the link for a while": {
      ops: [api(false, { nodes: ["$target"], controllers: false }), link(false)],
      soon: [link(true)],
      ends: [api(true)],
      seconds: 30,
      lacksApi: true,
    },
    "the leader dies": { ops: [leader] },
    "the leader dies after its next record": { ops: [{ ...leader, after: "setService" }] },
    "the Migration is deleted": { ops: [cancel] },
    "the Migration is deleted, and watches lag": { ops: [lag(1500), cancel], ends: [lag(0)], seconds: 20 },
    "the Migration is deleted, and the source loses power": {
      ops: [cancel, power("$source", false)],
      ends: [power("$source", true)],
      seconds: 60,
      boots: true,
    },
    "the guest is stopped": { ops: [want("stopped")], ends: [want("started")], seconds: 20, boots: true },
    "HA is disarmed": { ops: [cancel, { op: "disarm" }], ends: [{ op: "arm" }], seconds: 25 },
    "the HAResource is applied again": { ops: [{ op: "objects.reapply", kind: "HAResource" }] },
    "the Guest is applied again": { ops: [{ op: "objects.reapply", kind: "Guest" }], needsPerson: true },
    "the store is restored": { ops: [{ op: "store.restore" }], boots: true },
  };
}
