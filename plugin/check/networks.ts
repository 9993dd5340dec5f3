/** Finds the networks that suit corosync links, and each host's address in them. Pure. */
import ipaddr from "ipaddr.js";
import type { AddressDetails, HostCheck } from "../../agent/reports/host-check/index.ts";
import { lacksSubnet } from "../../lib/networks.ts";

export type Hosts = ReadonlyMap<string, HostCheck>;

/** The usable networks of all hosts, at most one on each card, best first. `leftOut` explains the others. */
export function sharedNetworks(hosts: Hosts): { networks: string[]; leftOut: string[] } {
  const all = new Set([...hosts.values()].flatMap(detailsOf).map(({ address }) => networkOf(address)));
  const rank = (network: string) =>
    [
      lacksSubnet(network),
      network.includes(":"),
      endsOf(hosts, network).some(({ expires }) => expires),
      network,
    ].join();
  // Silently ignore a network that only one of several hosts has, such as that host's pod subnet.
  const candidates = [...all].filter((network) =>
    lacksSubnet(network) ? hosts.size === 1 : endsOf(hosts, network).length >= Math.min(2, hosts.size),
  );
  const networks: string[] = [];
  const leftOut: string[] = [];
  for (const network of candidates.sort((a, b) => rank(a).localeCompare(rank(b), "en", { numeric: true }))) {
    const present = endsOf(hosts, network).filter(({ address }) => lacksSubnet(address) === lacksSubnet(network));
    const absent = [...hosts.keys()].find((name) => !present.some(({ host }) => host === name));
    const flaw = absent === undefined ? flawOf(hosts, network, networks) : `${absent} has no address of its own in it`;
    if (flaw === undefined) networks.push(network);
    else if (!lacksSubnet(network)) leftOut.push(`${network} is left out: ${flaw}`);
  }
  return { networks, leftOut };
}

/**
 * Why `network` is a poor choice for a corosync link: on some host it is virtual, is down, or shares a network card
 * with one of `others`, the networks of the other links. Undefined if it is a good choice.
 */
export function flawOf(hosts: Hosts, network: string, others: readonly string[]): string | undefined {
  const taken = others.flatMap((other) => endsOf(hosts, other));
  for (const { host, interface: name, cards, isDown } of endsOf(hosts, network)) {
    if (cards?.length === 0) return `${name} of ${host} is a tunnel or a virtual network`;
    if (isDown) return `${name} of ${host} is down or has no carrier`;
    for (const other of taken.filter((each) => each.host === host)) {
      const card = cards?.find((each) => other.cards?.includes(each));
      if (card !== undefined) return `it shares ${card} of ${host} with ${other.network}`;
    }
  }
  return undefined;
}

/** The best address of each host that has one in the network. */
export function endsOf(hosts: Hosts, network: string): (AddressDetails & { host: string; network: string })[] {
  return [...ownAddresses(hosts, network)].flatMap(([host, [best]]) => (best ? { ...best, host, network } : []));
}

/**
 * Each host's addresses in the network that are most likely to stay with it; several if they are equally good.
 * An address of several hosts is never one, as with Docker's bridge or kube-proxy's IPVS mode.
 */
export function ownAddresses(hosts: Hosts, network: string): Map<string, AddressDetails[]> {
  const inside = [...hosts].flatMap(([host, check]) =>
    detailsOf(check).flatMap((each) => addressesIn([each.address], network).map((ip) => ({ ...each, host, ip }))),
  );
  const holders = Map.groupBy(inside, ({ ip }) => ip);
  const own = inside.filter(({ host, ip }) => holders.get(ip)?.every((each) => each.host === host));
  const rank = ({ address, cards, isDown, isSecondary, expires }: AddressDetails) =>
    [cards?.length === 0, isDown, lacksSubnet(address), isSecondary, expires].map(Boolean).join();
  const best = (all: AddressDetails[]) => Map.groupBy(all, rank).get(all.map(rank).sort()[0] ?? "") ?? [];
  return new Map([...Map.groupBy(own, ({ host }) => host)].map(([host, all]) => [host, best(all)]));
}

/** The addresses that lie in the network, without their prefix lengths. */
export function addressesIn(addresses: readonly string[], network: string): string[] {
  const [base, bits] = ipaddr.parseCIDR(network);
  const own = addresses.map((address) => ipaddr.parseCIDR(address)[0]);
  return own.filter((address) => address.kind() === base.kind() && address.match(base, bits)).map(String);
}

function detailsOf({ addresses, addressDetails }: HostCheck): readonly AddressDetails[] {
  return addressDetails ?? addresses.map((address) => ({ address }));
}

function networkOf(address: string): string {
  const family = address.includes(":") ? ipaddr.IPv6 : ipaddr.IPv4;
  return `${family.networkAddressFromCIDR(address)}/${address.split("/")[1]}`;
}
