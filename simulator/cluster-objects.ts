/**
 * The objects at the start of a scenario. They look as if administrators and controllers had made them in a running
 * cluster.
 */

import { TOKEN_COEFFICIENT_MS } from "../controllers/ha/step/index.ts";
import { type CorosyncConfig, publish, renderCorosync } from "../controllers/membership/index.ts";
import {
  API_VERSION,
  CLUSTER_NODES,
  CLUSTERS,
  type Cluster,
  type ClusterNode,
  COROSYNC_KEYS,
  findCondition,
  GUESTS,
  type Guest,
  HA_GROUPS,
  HA_POLICIES,
  HA_RESOURCES,
  HA_RULES,
  type HAGroup,
  type HAPolicy,
  type HAResource,
  type HARule,
  hostKeysOf,
  MANAGERS,
  REPLICATION_JOBS,
  REPLICATION_POLICIES,
} from "../crds/index.ts";
import {
  applyStatus,
  execute,
  type KubeApi,
  type KubeObject,
  NAMESPACES,
  type ResourceType,
  SECRETS,
  type Written,
} from "../lib/kube/index.ts";
import type { MemoryApi } from "./api/memory-api.ts";
import {
  hasDisks,
  jobName,
  jobSpec,
  POLICY_LABEL,
  policySpec,
  storagesOf,
  vmidOf,
  volumeSpecs,
} from "./disks/objects.ts";
import { addressOf } from "./host/node.ts";
import { DEFAULT_DEFINED, type Scenario, type ScenarioService, type Want } from "./scenario.ts";

export const NAMESPACE = "lab";
export const RELEASE = "quorate-system";
export const CLUSTER = "lab";
/** The corosync authkey of all simulated hosts. */
export const AUTHKEY = Buffer.alloc(256, "key");

type Spec<T extends { spec: unknown }> = T["spec"];

export interface Declared<T extends KubeObject = KubeObject> {
  readonly type: ResourceType<T>;
  readonly object: Written<T>;
}

/** The Kubernetes objects that an administrator would write for the scenario, in creation order. */
export function declaredObjects(scenario: Scenario): Declared[] {
  const nodes = Object.keys(scenario.nodes).sort();
  return [
    declare(CLUSTERS, CLUSTER, clusterSpec(scenario)),
    ...nodes.map((name) => declare(CLUSTER_NODES, name, nodeSpec(scenario, name), nodeLabels(scenario, name))),
    ...ownServices(scenario).flatMap(([id, service]) => declaredService(scenario, id, service)),
    ...Object.entries(scenario.groups).map(([name, { nodes: members, restricted, failback, by_label: byLabel }]) =>
      declare<HAGroup>(HA_GROUPS, name, {
        ...nodesOf(name, members, byLabel),
        enforcement: restricted ? "Required" : "Preferred",
        failback: failback ? "Automatic" : "Never",
      }),
    ),
    ...rulesOf(scenario.rules),
  ];
}

/** The guests to create in this cluster. In a two-site scenario, only those that start on this site's hosts. */
function ownServices({ services, nodes }: Scenario): [string, ScenarioService][] {
  const isSite = Object.values(nodes).some(({ site }) => site !== undefined);
  return Object.entries(services).filter(([, { node }]) => !isSite || node in nodes);
}

export function declaredService(scenario: Scenario, id: string, service: ScenarioService): Declared[] {
  const { cpu, memory } = scenario.defined[id] ?? DEFAULT_DEFINED;
  const vmid = vmidOf(id);
  const { run_strategy: strategy } = service;
  const guest: Spec<Guest> = {
    ...(vmid === undefined ? {} : { vmid }),
    initialNodeName: service.node,
    onBoot: false,
    ...(strategy && { runStrategy: strategy === "Always" && service.want !== "started" ? "Halted" : strategy }),
    ...(service.migration_policy && { migrationPolicy: service.migration_policy }),
    startDelaySeconds: 0,
    ...(service.start_order !== undefined && { startOrder: service.start_order }),
    resources: { cpu, memory: `${memory}` },
    ...(service.machine
      ? { machine: { driver: "QEMU", agent: "Disabled", ...(service.hot_plug && { hotPlug: "Enabled" }) } }
      : { service: { unit: `${id}.service` } }),
    ...(service.volumes > 0 && { volumes: volumeSpecs(service) }),
  };
  const labels = labelsBy(scenario.rules, (rule) => ((rule.guests as string[]).includes(id) ? "yes" : undefined));
  const { jobs, policy } = service;
  const guestSelector = { matchLabels: { [POLICY_LABEL]: id } };
  const underHa = service.ha_policy
    ? declare(HA_POLICIES, id, { guestSelector, ...resourceSpec(service) } as Spec<HAPolicy>)
    : declare(HA_RESOURCES, id, resourceSpec(service));
  return [
    declare(GUESTS, id, guest, { ...labels, ...((policy || service.ha_policy) && guestSelector.matchLabels) }),
    ...(strategy === undefined ? [underHa] : []),
    ...Object.entries(jobs).map(([to, job]) => declare(REPLICATION_JOBS, jobName(id, to), jobSpec(id, to, job))),
    ...(policy === undefined ? [] : [declare(REPLICATION_POLICIES, id, policySpec(id, policy))]),
  ];
}

function resourceSpec(service: ScenarioService): Spec<HAResource> {
  return {
    state: STATES[service.want],
    ...(service.group === undefined ? {} : { groupName: service.group }),
    maxRestarts: service.max_restart,
    maxRelocations: service.max_relocate,
    recoveryPriority: service.priority,
    failback: service.failback ? "Automatic" : "Never",
    stopTimeoutSeconds: 60,
    ...(service.max_data_age !== undefined && { maxDataAgeSeconds: service.max_data_age }),
    ...(service.prefers_availability && { failoverPolicy: "PreferAvailability" }),
  };
}

export const STATES = {
  started: "Started",
  stopped: "Stopped",
  disabled: "Disabled",
  ignored: "Ignored",
} as const satisfies Record<Want, string>;

function clusterSpec(scenario: Scenario): Spec<Cluster> {
  const { cluster, policy } = scenario;
  const { scheduler, placeOnStart, autoRebalance, onShutdown, isolation } = policy;
  return {
    links: [{ number: 0, priority: 1, network: "10.0.0.0/16" }],
    crypto: { cipher: "AES256", hash: "SHA256", keyGeneration: 1 },
    tokenMilliseconds: cluster.tokenMilliseconds,
    ...(cluster.qdevice
      ? {
          qdevice: {
            managed: false,
            host: "10.1.0.1",
            port: 5403,
            tieBreaker: "Lowest",
            allowOddNodes: true,
            algorithm: "FFSplit",
          },
        }
      : {}),
    ...(hasDisks(scenario) && { storages: storagesOf(scenario) }),
    guestIds: { lower: 100, upper: 1_000_000 },
    recoveryPoints: { maxAgeDays: 14, maxPoolPercent: 10 },
    replication: { maxParallelRuns: 4 },
    migration: { type: "Secure", maxParallel: 1 },
    ha: {
      shutdownPolicy: (
        { conditional: "Conditional", freeze: "Freeze", failover: "Failover", migrate: "Migrate" } as const
      )[onShutdown],
      isolation,
      maxWorkers: 4,
      watchdogTimeoutSeconds: cluster.watchdogTimeoutSeconds,
      scheduler: {
        mode: ({ basic: "Basic", static: "Static", dynamic: "Dynamic" } as const)[scheduler],
        rebalanceOnStart: placeOnStart,
        ...(autoRebalance === undefined
          ? {}
          : {
              autoRebalance: {
                method: autoRebalance.method === "topsis" ? "TOPSIS" : "BruteForce",
                thresholdPercent: autoRebalance.threshold * 100,
                holdRounds: autoRebalance.holdRounds,
                marginPercent: autoRebalance.margin * 100,
              },
            }),
      },
    },
  };
}

function nodeSpec(scenario: Scenario, name: string): Spec<ClusterNode> {
  const { votes = 1 } = scenario.nodes[name] ?? {};
  return {
    votes,
    availability: "Active",
    watchdog: { device: "/dev/watchdog0" },
    fencing: { mode: "Watchdog", afterSuccess: "Recover" },
    removalPolicy: "Drain",
  };
}

type DeclaredRule = Readonly<Record<string, unknown>>;

function rulesOf(rules: readonly unknown[]): Declared[] {
  return (rules as readonly DeclaredRule[]).map((rule, i) => {
    const id = String(rule.id ?? `r${i + 1}`);
    const spec: Spec<HARule> = { enabled: rule.disabled !== true, ...ruleSpec(id, rule) };
    return declare(HA_RULES, id, spec);
  });
}

function ruleSpec(id: string, rule: DeclaredRule): Omit<Spec<HARule>, "enabled"> {
  const byLabel = rule.by_label === true;
  const guests = byLabel
    ? { guestSelector: { matchLabels: { [id]: "yes" } } }
    : { guestNames: (rule.guests as string[] | undefined) ?? [] };
  if (rule.kind === "spread") {
    const over = rule.over === "node" ? {} : { topologyKey: "rack" };
    return { spread: { ...guests, ...over, maxSkew: Number(rule.maxSkew) } };
  }
  if (rule.kind !== "prefer-nodes")
    return { guestAffinity: { ...guests, affinity: rule.kind === "keep-together" ? "Together" : "Apart" } };
  const nodes = nodesOf(id, (rule.nodes as Record<string, number> | undefined) ?? {}, byLabel);
  return { nodeAffinity: { ...guests, ...nodes, enforcement: rule.strict === true ? "Required" : "Preferred" } };
}

/** The nodes in the spec of the HARule or HAGroup `id`: by name, or as selectors for the label `<id>=<priority>`. */
function nodesOf(id: string, nodes: Readonly<Record<string, number>>, byLabel: boolean) {
  if (!byLabel) return { nodes: Object.entries(nodes).map(([name, priority]) => ({ name, priority })) };
  const priorities = [...new Set(Object.values(nodes))];
  return { nodeSelectors: priorities.map((priority) => ({ priority, matchLabels: { [id]: `${priority}` } })) };
}

function nodeLabels({ nodes, groups, rules }: Scenario, name: string): Record<string, string> {
  const valueIn = ({ nodes: members }: { readonly nodes?: unknown }) =>
    (members as Record<string, number> | undefined)?.[name]?.toString();
  const { rack } = nodes[name] ?? {};
  const grouped = Object.entries(groups).map(([id, group]) => ({ id, ...group }));
  return { ...(rack === undefined ? {} : { rack }), ...labelsBy([...rules, ...grouped], valueIn) };
}

/** The labels that a Guest or ClusterNode needs to match those HARules and HAGroups that select it by label. */
function labelsBy(declarations: readonly unknown[], valueIn: (declared: DeclaredRule) => string | undefined) {
  const labels = (declarations as readonly DeclaredRule[]).flatMap((declared) => {
    const value = declared.by_label === true ? valueIn(declared) : undefined;
    return value === undefined ? [] : [[String(declared.id), value] as const];
  });
  return Object.fromEntries(labels);
}

function declare<T extends KubeObject & { spec: unknown }>(
  type: ResourceType<T>,
  name: string,
  spec: T["spec"],
  labels?: Readonly<Record<string, string>>,
): Declared {
  const metadata = { name, namespace: NAMESPACE, ...(labels === undefined ? {} : { labels }) };
  return { type, object: { apiVersion: API_VERSION, kind: type.kind, metadata, spec } } as unknown as Declared;
}

/** Creates the scenario's objects and publishes the corosync configuration. @returns the text of corosync.conf */
export async function beginCluster(client: KubeApi, scenario: Scenario): Promise<string> {
  for (const name of [NAMESPACE, RELEASE]) await client.create(NAMESPACES, { metadata: { name } });
  for (const { type, object } of declaredObjects(scenario)) await client.create(type, object);
  for (const [name, { node }] of ownServices(scenario)) {
    const vmid = vmidOf(name);
    const status = { nodeName: node, ...(vmid === undefined ? {} : { vmid }) };
    const how = { fieldManager: MANAGERS.guests, subresource: "status" } as const;
    await client.mergePatch(GUESTS, { namespace: NAMESPACE, name }, { status }, how);
  }
  const keys = { [NAMESPACE]: AUTHKEY.toString("base64") };
  await client.create(SECRETS, { metadata: { namespace: RELEASE, name: COROSYNC_KEYS }, type: "Opaque", data: keys });
  const copy = { metadata: { namespace: RELEASE, name: hostKeysOf(NAMESPACE) }, type: "Opaque", data: keys };
  await client.apply(SECRETS, copy, { fieldManager: MANAGERS.hostAccess });
  const cluster = await client.get(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER });
  const config = corosyncConfig(scenario);
  const published = {
    ...(cluster?.metadata.uid === undefined ? {} : { cluster: cluster.metadata.uid }),
    version: 1,
    config,
    admitted: config.nodes.map(({ name }) => name),
    formed: true,
  };
  await execute(client, publish(NAMESPACE, RELEASE, undefined, published));
  for (const { name, nodeId } of config.nodes) {
    const object = { metadata: { namespace: NAMESPACE, name }, status: { nodeId } };
    await execute(client, applyStatus(CLUSTER_NODES, object, MANAGERS.membership));
  }
  return renderCorosync(config, published.version);
}

function corosyncConfig({ nodes, cluster }: Scenario): CorosyncConfig {
  const members = Object.keys(nodes)
    .sort()
    .flatMap((name, i) => {
      const { joined = false, votes = 1 } = nodes[name] ?? {};
      return joined ? [{ name, nodeId: i + 1, votes, addresses: [{ link: 0, address: addressOf(i + 1) }] }] : [];
    });
  return {
    clusterName: CLUSTER,
    cipher: "aes256",
    hash: "sha256",
    tokenMilliseconds: cluster.tokenMilliseconds,
    tokenCoefficientMilliseconds: TOKEN_COEFFICIENT_MS,
    realtime: true,
    links: [{ number: 0, priority: 1 }],
    nodes: members,
    ...(cluster.qdevice
      ? {
          qdevice: {
            host: "10.1.0.1",
            port: 5403,
            algorithm: "ffsplit",
            tieBreaker: "lowest",
            votes: 1,
          },
        }
      : {}),
  };
}

/** Whether the Cluster controls its hosts. After a deletion, a recreated one first needs a user's confirmation. */
export function isAdopted(api: MemoryApi): boolean {
  const cluster = api.peek(CLUSTERS, { namespace: NAMESPACE, name: CLUSTER });
  return cluster !== undefined && findCondition(cluster, "Adopted")?.status !== "False";
}
