/** Operations of administrators in a scenario. Each is a write to the API server, which may refuse it. */
import {
  CLUSTER_NODES,
  CLUSTERS,
  FORCE_STOP_ANNOTATION,
  formatShutdownRequest,
  GUESTS,
  HA_RESOURCES,
  MIGRATIONS,
  REQUEST_ANNOTATION,
  SHUTDOWN_ANNOTATION,
} from "../crds/index.ts";
import { classify } from "../lib/errors.ts";
import type { KubeObject, ResourceType, Written } from "../lib/kube/index.ts";
import { CLUSTER, declaredService, NAMESPACE, STATES } from "./cluster-objects.ts";
import { FENCE_AGENT } from "./host/fence-device.ts";
import { BEGINNING } from "./process.ts";
import { DEFAULT_DEFINED, type Op, parseService, type Want } from "./scenario.ts";
import type { Stage } from "./stage.ts";

type Command = (op: Op, world: Stage) => void;

/** The lifetime of a `Cluster.spec.quorumOverride` for which the scenario gives none. */
const OVERRIDE_MS = 3_600_000;

const service = (op: Op): string => String(op.service);

const COMMANDS: Readonly<Record<string, Command>> = {
  delay: () => undefined,
  /** With `early`, the later steps follow as soon as the cluster is healthy. */
  "cluster.healthy": () => undefined,
  maintenance: (op, world) =>
    change(world, CLUSTER_NODES, String(op.node), {
      spec: { availability: op.enable === false ? "Active" : "Maintenance" },
    }),
  disarm: (op, world) => {
    const disarm = String(op.mode).toLowerCase() === "ignore" ? "Ignore" : "Freeze";
    change(world, CLUSTERS, CLUSTER, { spec: { ha: { disarm } } });
  },
  arm: (_op, world) => change(world, CLUSTERS, CLUSTER, { spec: { ha: { disarm: null } } }),
  /** Requests the state `op.state` for a guest, as `kubectl quorate start` and `stop` do. */
  "service.want": (op, world) => {
    const state = STATES[op.state as Want] ?? "Started";
    const strategy = world.scenario.services[service(op)]?.run_strategy;
    const [runStrategy, action] = state === "Started" ? ["Always", "Start"] : ["Halted", "Stop"];
    if (strategy === undefined) change(world, HA_RESOURCES, service(op), { spec: { state } });
    else if (strategy === "Always") change(world, GUESTS, service(op), { spec: { runStrategy } });
    else administer({ ...op, op: "guest.request", action }, world);
  },
  "service.move": (op, world) => {
    world.moves += 1;
    create(world, MIGRATIONS, {
      metadata: { namespace: NAMESPACE, name: `move-${world.moves}` },
      spec: {
        guestName: service(op),
        targetNodeName: String(op.target),
        mode: op.mode === "restart" ? "Relocate" : "Live",
        onLiveUnavailable: op.only_live === true ? "Fail" : "Relocate",
        ttlSecondsAfterFinished: 60,
      },
    });
  },
  /** Cancels the most recent Migration. */
  "migration.delete": (_op, world) => remove(world, MIGRATIONS, `move-${world.moves}`),
  "service.stop": (op, world) =>
    change(world, HA_RESOURCES, service(op), {
      spec: { state: "Stopped", stopTimeoutSeconds: Number(op.timeout ?? 0) },
    }),
  "service.add": (op, world) => {
    const declared = declaredService(world.scenario, service(op), parseService(op));
    for (const { type, object } of declared) create(world, type, object);
    if (op.running === true) world.guests.setRunning(service(op), String(op.node), true);
  },
  "service.delete": (op, world) => remove(world, HA_RESOURCES, service(op)),
  /** Sets `runStrategy` or `onBoot` of the Guest. */
  "guest.set": ({ op: _, service: name, ...spec }, world) => change(world, GUESTS, String(name), { spec }),
  "cluster.allow-shutdown": (_op, world) =>
    change(world, CLUSTERS, CLUSTER, { spec: { ha: { shutdownFromHosts: "Allowed" } } }),
  "cluster.shutdown": (op, world) => {
    const bootIds = [...world.nodes.values()].map(({ bootId }) => bootId);
    const request = formatShutdownRequest({
      wallMs: BEGINNING + world.time.now,
      seconds: Number(op.seconds ?? 120),
      bootIds,
    });
    change(world, CLUSTERS, CLUSTER, { metadata: { annotations: { [SHUTDOWN_ANNOTATION]: request } } });
  },
  "guest.request": (op, world) => {
    const run = world.api.peek(GUESTS, { namespace: NAMESPACE, name: service(op) })?.status?.startTime;
    const forced = op.force === true && run !== undefined && { [FORCE_STOP_ANNOTATION]: run };
    const annotations = { [REQUEST_ANNOTATION]: `${op.action}/${world.time.now}`, ...forced };
    change(world, GUESTS, service(op), { metadata: { annotations } });
  },
  /** Sets the Guest's `status.lock`, as a program such as a backup tool would. */
  "service.lock": (op, world) =>
    change(world, GUESTS, service(op), { status: { lock: LOCKS[String(op.lock ?? "backup")] ?? "Backup" } }, "status"),
  "service.unlock": (op, world) => change(world, GUESTS, service(op), { status: { lock: null } }, "status"),
  /** Stops the guest and writes `op.target` to its `status.nodeName`, bypassing the CRM. */
  "service.moved-outside": (op, world) => {
    for (const node of world.nodes.keys()) world.guests.setRunning(service(op), node, false);
    change(world, GUESTS, service(op), { status: { nodeName: String(op.target) } }, "status");
  },
  "service.stats": (op, world) => {
    const set = op.set as Readonly<Record<string, number>>;
    const known = world.usage.get(service(op));
    if (op.kind !== "static") {
      const { cpu, memory } = known ?? world.usageOf(service(op));
      world.usage.set(service(op), { cpu: set.cpu ?? cpu, memory: set.mem ?? memory });
      return;
    }
    const { cpu, memory } = world.scenario.defined[service(op)] ?? DEFAULT_DEFINED;
    const resources = { cpu: set.maxcpu ?? cpu, memory: String(set.maxmem ?? memory) };
    change(world, GUESTS, service(op), { spec: { resources } });
  },
  /** Gives the host a fence device, which responds if `op.works`. `op.only` sets `fencing.mode: Hardware`. */
  "fence.device": (op, world) => {
    const node = String(op.node);
    if (op.works === true) world.fenceDevices.working.add(node);
    else world.fenceDevices.working.delete(node);
    const devices = [{ name: "bmc", agent: FENCE_AGENT, level: 1, parameters: { ip: node } }];
    change(world, CLUSTER_NODES, node, {
      spec: { fencing: { mode: op.only === true ? "Hardware" : "Both", afterFailure: null, devices } },
    });
  },
  "link.set": (op, world) =>
    change(world, CLUSTERS, CLUSTER, { spec: { links: [{ number: 0, priority: 1, network: String(op.network) }] } }),
  /** Sets a quorum override that expires after `seconds`. Without `expected_votes`, removes it. */
  "quorum.override": (op, world) => {
    const lastsMs = typeof op.seconds === "number" ? op.seconds * 1000 : OVERRIDE_MS;
    const expirationTime = new Date(world.clock.wallMs() + lastsMs).toISOString();
    const quorumOverride =
      typeof op.expected_votes === "number"
        ? { expectedVotes: op.expected_votes, reason: "the others are off", expirationTime }
        : null;
    change(world, CLUSTERS, CLUSTER, { spec: { quorumOverride } });
  },
};

const LOCKS: Readonly<Record<string, string>> = {
  backup: "Backup",
  create: "Create",
  migrate: "Migrate",
  snapshot: "Snapshot",
};

/** Performs a scenario operation if it is an administrator's routine command. @returns whether it was one */
export function administer(op: Op, world: Stage): boolean {
  const command = Object.hasOwn(COMMANDS, op.op) ? COMMANDS[op.op] : undefined;
  command?.(op, world);
  return command !== undefined;
}

export function change(
  world: Stage,
  type: ResourceType,
  name: string,
  patch: object,
  subresource?: "status",
  fieldManager = "kubectl",
): void {
  const how = { fieldManager, ...(subresource === undefined ? {} : { subresource }) };
  world.admin.mergePatch(type, { namespace: NAMESPACE, name }, patch, how).catch(refused(world));
}

export function create<T extends KubeObject>(world: Stage, type: ResourceType<T>, object: Written<T>): void {
  world.admin.create(type, object).catch(refused(world));
}

export function remove(world: Stage, type: ResourceType, name: string): void {
  world.admin.delete(type, { namespace: NAMESPACE, name }).catch(refused(world));
}

function refused(world: Stage): (error: unknown) => void {
  return (error) => world.env("refused", { class: "input", message: classify(error).message });
}
