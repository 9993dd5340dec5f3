/** Builders of CRM views for tests. Each takes overrides of its defaults. */
import { crmStep, DEFAULT_CRM_PARAMETERS, initialCrmState } from "../crm-step.ts";
import type { CrmStepResult, CrmView, GuestRecord, GuestView, NodeView } from "../types.ts";

/** An online node whose agent holds its Lease. */
export const node = (change: Partial<NodeView> = {}): NodeView => ({
  member: true,
  agentAlive: true,
  agentMode: "Active",
  maintenance: false,
  lease: "agent",
  fence: { proven: false, reasons: ["the lease has been unchanged for 0 ms"] },
  hardwareFencing: false,
  capacity: { cpu: 8, memory: 64e9 },
  ...change,
});
/** A guest that is requested to run, and is running on `owner`. */
export const guest = (owner: string, change: Partial<GuestView> = {}): GuestView => ({
  requested: "Started",
  owner,
  maxRestarts: 1,
  maxRelocations: 1,
  failback: true,
  running: true,
  canMoveLive: true,
  defined: { cpu: 1, memory: 1e9 },
  ...change,
});
/** A cluster of three online nodes, with the guest `web` on n1. */
export const view = (change: Partial<CrmView> = {}): CrmView => ({
  incarnation: "t",
  quorate: true,
  sameRound: false,
  nodes: { n1: node(), n2: node(), n3: node() },
  guests: { web: guest("n1") },
  groups: {},
  rules: [],
  policy: { scheduler: "basic", rebalanceOnStart: false },
  requests: [],
  ...change,
});
/** The CRM has taken the Lease of this node. */
export const lost = node({ member: false, agentAlive: false, lease: "crm" });
/** Runs one step from a state with started guests, and nodes that are online unless `fenced`. `on` maps guest to node. */
export function step(
  on: Readonly<Record<string, string>>,
  given: CrmView,
  change: Partial<GuestRecord> = {},
  fenced: readonly string[] = [],
): CrmStepResult {
  const record = (where: string): GuestRecord => ({
    state: "Started",
    node: where,
    since: 0,
    command: { uid: "0.1", action: "Start" },
    triedNodes: [],
    relocations: 0,
    guarded: true,
    ...change,
  });
  const records = Object.fromEntries(Object.entries(on).map(([id, where]) => [id, record(where)]));
  const nodes = Object.fromEntries(
    Object.keys(given.nodes).map((name) => [name, fenced.includes(name) ? "Fence" : "Online"] as const),
  );
  return crmStep(initialCrmState(records, nodes, 0), given, 1_000, DEFAULT_CRM_PARAMETERS);
}
