/** The objects that `kubectl quorate init` proposes for the hosts that it has found. Pure. */
import { posix } from "node:path";
import ipaddr from "ipaddr.js";
import type { HostCheck } from "../../agent/reports/host-check/index.ts";
import { CLUSTER_NODES, CLUSTERS, type ClusterStorage, FAST_FAILOVER } from "../../crds/index.ts";
import { isHostLocalBridge } from "../../lib/networks.ts";
import { addressesIn, endsOf, flawOf, type Hosts, ownAddresses, sharedNetworks } from "../check/networks.ts";
import { usageError } from "../shared/failures.ts";

export interface Choices {
  readonly network?: readonly string[];
  readonly dataset?: readonly string[];
  readonly btrfs?: readonly string[];
  readonly failover?: "fast" | "default";
}

type Storage = Pick<ClusterStorage, "name" | "type" | "dataset" | "path">;

export interface Proposal {
  readonly spec: Partial<typeof FAST_FAILOVER> & {
    readonly links: readonly { readonly network: string }[];
    readonly storages: readonly Storage[];
  };
  /** Notes for the user on the proposed cluster's limitations and risks. */
  readonly notes: readonly string[];
}

/** Proposes a Cluster spec from the hosts' networks and pools. Throws a usage error if the user must choose by flag. */
export function propose(byName: Hosts, choices: Choices): Proposal {
  const hosts = [...byName.values()];
  const { networks, leftOut } = choices.network ? { networks: choices.network, leftOut: [] } : networksOf(byName);
  const invalid = networks.find((network) => !ipaddr.isValidCIDR(network));
  if (invalid !== undefined) throw usageError(`--network "${invalid}" is no network; write it as in 10.6.0.0/24`);
  const links = networks.map((network) => ({ network }));
  const storages = storagesOf(hosts, choices);
  const bridges = common(hosts, ({ bridges }) => bridges).filter((name) => !isHostLocalBridge(name));
  const isFast = failsOverFast(hosts, choices);
  const notes = [
    ...networks.flatMap((network, number) => linkNotes(byName, network, networks.slice(0, number))),
    ...leftOut,
    isFast &&
      "the fast failover profile tolerates shorter outages of the network; for the default one, add --failover default",
    hosts.length === 2 && "two hosts fail over only with a third vote: set spec.qdevice",
    links.length === 1 && "one network has no redundancy: add a link over another switch",
    storages.length === 0 && "the hosts share no ZFS pool and no btrfs, so guests get no disks",
    bridges.length === 0 ? "the hosts share no bridge for guests" : `bridges on all hosts: ${bridges.join(", ")}`,
  ];
  return { spec: { links, storages, ...(isFast && FAST_FAILOVER) }, notes: notes.filter((note) => note !== false) };
}

export function objectsOf(namespace: string, hosts: Hosts, { spec }: Proposal) {
  const { apiVersion } = CLUSTERS;
  return {
    namespace: { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
    cluster: { apiVersion, kind: CLUSTERS.kind, metadata: { name: namespace, namespace }, spec },
    nodes: [...hosts.keys()].map((name) => {
      const links = spec.links.flatMap(({ network }, number) => {
        const address = explicitAddress(hosts, name, network);
        return address === undefined ? [] : { number, address };
      });
      return {
        apiVersion,
        kind: CLUSTER_NODES.kind,
        metadata: { name, namespace },
        ...(links.length > 0 && { spec: { links } }),
      };
    }),
  };
}

function linkNotes(hosts: Hosts, network: string, earlier: readonly string[]): (string | false)[] {
  const link = `link ${earlier.length} (${network})`;
  const ends = endsOf(hosts, network).filter((end) => end.interface !== undefined);
  const names = (some: typeof ends) => some.map(({ host }) => host).join(", ");
  const used = [...Map.groupBy(ends, (end) => end.interface)].map(([name, some]) => `${name} on ${names(some)}`);
  const leased = names(ends.filter(({ expires }) => expires));
  const flaw = flawOf(hosts, network, earlier);
  return [
    used.length > 0 && `${link} uses ${used.join("; ")}`,
    flaw !== undefined && `${link} is a poor choice: ${flaw}`,
    leased !== "" && `${link} has addresses that expire, on ${leased}; make them static, or a host can lose the link`,
  ];
}

/**
 * Chooses the address for `ClusterNode.spec.links` if the host has several in the corosync network.
 * @throws QuorateError Usage
 */
function explicitAddress(hosts: Hosts, name: string, network: string): string | undefined {
  const all = new Set(addressesIn(hosts.get(name)?.addresses ?? [], network));
  if (all.size <= 1) return undefined;
  const own = ownAddresses(hosts, network).get(name) ?? [];
  if (own.length === 1) return own[0]?.address.split("/")[0];
  throw usageError(
    `${name} has ${[...all].join(" and ")} in ${network}; choose another --network, or write the objects yourself, with spec.links of its ClusterNode`,
  );
}

function failsOverFast(hosts: readonly HostCheck[], { failover }: Choices): boolean {
  const seconds = FAST_FAILOVER.ha.watchdogTimeoutSeconds;
  const shortest = Math.max(...hosts.map(({ hardwareWatchdog }) => hardwareWatchdog?.minTimeoutSeconds ?? 0));
  if (failover === undefined) return shortest <= seconds && hosts.every(({ hardwareWatchdog }) => hardwareWatchdog);
  if (failover === "fast" && shortest > seconds)
    throw usageError(
      `--failover fast needs a watchdog timeout of ${seconds} s, and a host's watchdog needs at least ${shortest} s; leave the flag out`,
    );
  return failover === "fast";
}

function networksOf(hosts: Hosts): { networks: string[]; leftOut: string[] } {
  const { networks: all, leftOut } = sharedNetworks(hosts);
  // Corosync's links should use separate network cards. If an agent cannot report which card has which address,
  // propose only IPv4 networks: an IPv6 network usually shares a card with one of them.
  const ipv4 = all.filter((network) => !network.includes(":"));
  const networks = ipv4.length > 0 && [...hosts.values()].some((host) => !host.addressDetails) ? ipv4 : all;
  const remedy = "name one with --network, or write the objects yourself, with spec.links of each ClusterNode";
  if (networks.length === 0) throw usageError(["the hosts share no suitable network", ...leftOut, remedy].join("; "));
  if (networks.length <= 2) return { networks, leftOut };
  throw usageError(
    `the hosts share the networks ${all.join(", ")}; choose two with --network: first the one that corosync should prefer, and if possible not that of the guests`,
  );
}

function storagesOf(hosts: readonly HostCheck[], { dataset, btrfs }: Choices): Storage[] {
  if (dataset !== undefined || btrfs !== undefined) return named(dataset ?? [], btrfs ?? []);
  const datasets = common(hosts, ({ datasets }) => datasets);
  const prepared = datasets.filter((name) => name.endsWith("/guests"));
  if (prepared.length > 0) return named(prepared, []);
  const pools = datasets.filter((name) => !name.includes("/"));
  if (pools.length > 0)
    throw usageError(
      `the hosts share the ZFS pools ${pools.join(", ")}, but no dataset "guests"; on each host run "zfs create -o mountpoint=/srv/guests ${pools[0]}/guests", or name a storage with --dataset or --btrfs`,
    );
  const mounts = common(hosts, ({ btrfsMounts }) => btrfsMounts);
  if (mounts.length === 0 || (mounts.length === 1 && mounts[0] !== "/")) return named([], mounts);
  throw usageError(`the hosts have btrfs at ${mounts.join(", ")}; name the folder for guests with --btrfs`);
}

/** Builds `Cluster.spec.storages`, each named after its ZFS pool or btrfs folder. Duplicate names get a number. */
function named(datasets: readonly string[], paths: readonly string[]): Storage[] {
  const storages: Storage[] = [
    ...datasets.map((dataset) => ({ name: dataset.split("/")[0] ?? "", type: "ZFS" as const, dataset })),
    ...paths.map((path) => ({ name: posix.basename(path), type: "Btrfs" as const, path })),
  ];
  const words = (name: string) => name.toLowerCase().match(/[a-z0-9]+/g) ?? ["local"];
  const names = storages.map(({ name }) => words(name).join("-"));
  return storages.map((storage, i) => {
    const name = names[i] ?? "";
    return { ...storage, name: names.indexOf(name) === i ? name : `${name}-${i + 1}` };
  });
}

function common(hosts: readonly HostCheck[], of: (host: HostCheck) => readonly string[] | undefined): string[] {
  const [first = [], ...others] = hosts.map((host) => of(host) ?? []);
  return first.filter((name) => others.every((each) => each.includes(name)));
}
