/** Sets up the HA states of guests and nodes that a scenario file specifies for its start. */
import type { DecidedState, NodeState } from "../controllers/ha/step/index.ts";
import { CLUSTER_NODES, HA_RESOURCES, MANAGERS } from "../crds/index.ts";
import { applyStatus, execute, type KubeApi } from "../lib/kube/index.ts";
import { NAMESPACE } from "./cluster-objects.ts";
import type { InitialState } from "./scenario.ts";

/**
 * Writes a scenario's initial HA states to the status of HAResources and ClusterNodes, as an earlier CRM would have.
 */
export async function storeState(initial: InitialState, client: KubeApi): Promise<void> {
  const metadata = (name: string) => ({ namespace: NAMESPACE, name });
  for (const [id, given] of Object.entries(initial.services)) {
    const state = SERVICE_STATES[given.state] ?? "RequestStart";
    const target = given.target === undefined ? {} : { targetNodeName: given.target };
    const command = { uid: `initial-${id}`, action: ACTIONS[state] ?? ("None" as const), ...target };
    const status = { state, nodeName: given.node, ...target, command };
    await execute(client, applyStatus(HA_RESOURCES, { metadata: metadata(id), status }, MANAGERS.ha));
  }
  for (const [name, given] of Object.entries(initial.nodes)) {
    const status = { state: NODE_STATES[given] ?? "Unknown" };
    await execute(client, applyStatus(CLUSTER_NODES, { metadata: metadata(name), status }, MANAGERS.ha));
  }
}

const ACTIONS: Readonly<Partial<Record<DecidedState, "Start" | "Stop" | "Migrate" | "Relocate">>> = {
  Started: "Start",
  RequestStop: "Stop",
  Migrate: "Migrate",
  Relocate: "Relocate",
};

const NODE_STATES: Readonly<Record<string, NodeState>> = {
  online: "Online",
  maintenance: "Maintenance",
  unreachable: "Unknown",
  unknown: "Unknown",
  fencing: "Fence",
  fence: "Fence",
  gone: "Gone",
};

const SERVICE_STATES: Readonly<Record<string, DecidedState>> = {
  "request-start": "RequestStart",
  starting: "RequestStart",
  "request-start-balance": "RequestStartBalance",
  started: "Started",
  "request-stop": "RequestStop",
  stopping: "RequestStop",
  stopped: "Stopped",
  fence: "Fence",
  fencing: "Fence",
  recovery: "Recovery",
  recovering: "Recovery",
  freeze: "Freeze",
  frozen: "Freeze",
  "moving-live": "Migrate",
  "moving-restart": "Relocate",
  error: "Error",
};
