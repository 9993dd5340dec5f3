import ipaddr from "ipaddr.js";
import { lacksSubnet, withoutPrefix } from "../../lib/networks.ts";

/** The input for choosing one node's address on one corosync link. */
export interface LinkInput {
  node: string;
  link: number;
  /** The corosync link's network in CIDR notation. If undefined, `ClusterNode.spec.links` must give the address. */
  network: string | undefined;
  /** The IP address or host name that `ClusterNode.spec.links` sets for this corosync link. */
  given: string | undefined;
  /** The IP address that DNS returns for the host name in `ClusterNode.spec.links`; undefined if unknown. */
  resolved: string | undefined;
  /** The IP addresses that the node's agent reports, with or without prefix length. */
  reported: readonly string[];
  /** The addresses that the host has lost without a replacement, as when a cable is out. */
  inactive?: readonly string[];
  /** The node's address in the current corosync.conf. It is kept until the specs or the host replace it. */
  current: { address: string; hostName?: string } | undefined;
}

export type LinkResult =
  | { address: string; hostName?: string; resolvesTo?: string }
  | { problem: "NoAddress" | "AddressOutsideNetwork" | "AmbiguousAddress" | "NameUnresolved"; message: string };

/** Chooses a node's IP address on a corosync link, or returns why none can be chosen. */
export function chooseAddress(input: LinkInput): LinkResult {
  const { node, link, network, given, current } = input;
  const place = `ClusterNode "${node}", link ${link}`;
  if (given !== undefined && ipaddr.isValid(given)) return chooseGiven(input, canonical(given), place);
  if (given !== undefined) return chooseNamed(input, given, place);
  if (network === undefined) {
    return {
      problem: "NoAddress",
      message: `${place}: the link has no network, so the address must be given; set spec.links[number ${link}].address`,
    };
  }
  const addresses = input.reported.map(withoutPrefix).filter((address) => ipaddr.isValid(address));
  const all = inNetwork(input.reported, network);
  const own = inNetwork(
    input.reported.filter((address) => !lacksSubnet(address)),
    network,
  );
  if (current !== undefined && current.hostName === undefined && isInside(current.address, network)) {
    const kept = [...all, ...inNetwork(input.inactive ?? [], network)];
    const isReplaced = !kept.includes(current.address) && own.length === 1;
    if (!isReplaced) return { address: current.address };
  }
  const inside = own.length > 0 ? own : all;
  const [only, ...more] = inside;
  if (only === undefined) {
    const has = addresses.length === 0 ? "its agent has reported no addresses yet" : `it has ${addresses.join(", ")}`;
    return {
      problem: "NoAddress",
      message: `${place}: no address in ${network}; ${has}; give the host one there, or set spec.links[number ${link}].address`,
    };
  }
  if (more.length > 0) {
    return {
      problem: "AmbiguousAddress",
      message: `${place}: ${inside.join(" and ")} are both in ${network}; set spec.links[number ${link}].address to the one to use`,
    };
  }
  return { address: only };
}

function inNetwork(reported: readonly string[], network: string): string[] {
  const inside = reported.map(withoutPrefix).filter((address) => ipaddr.isValid(address) && isInside(address, network));
  return [...new Set(inside.map(canonical))];
}

/**
 * Checks that an address from `ClusterNode.spec.links` is in the corosync link's network. The node's current address
 * always passes, so that a user can change the network first, and the nodes' addresses afterwards.
 */
function chooseGiven({ link, network, current }: LinkInput, address: string, place: string): LinkResult {
  const isApart =
    network !== undefined &&
    addressFamily(address) === addressFamily(withoutPrefix(network)) &&
    !isInside(address, network);
  if (!isApart || current?.address === address) return { address };
  return {
    problem: "AddressOutsideNetwork",
    message: `${place}: ${address} is not in ${network}, the network of the link; correct spec.links[number ${link}].address, or remove it and the address that the host has there is taken`,
  };
}

/** Resolves a host name only once. Later DNS answers are reported as drift, and do not change the address. */
function chooseNamed({ resolved, current }: LinkInput, name: string, place: string): LinkResult {
  const now = resolved === undefined ? undefined : canonical(resolved);
  if (current?.hostName === name) {
    const drift = now !== undefined && now !== current.address ? { resolvesTo: now } : {};
    return { address: current.address, hostName: name, ...drift };
  }
  if (now !== undefined) return { address: now, hostName: name };
  return {
    problem: "NameUnresolved",
    message: `${place}: the name "${name}" does not resolve to an address; correct it, or give an IP address`,
  };
}

/** Whether the address lies in the network (CIDR); false if one is IPv4 and the other IPv6. */
export function isInside(address: string, network: string): boolean {
  const parsed = ipaddr.parse(address);
  // `ipaddr.parseCIDR` detects IPv4 by a thrown exception, which is slow.
  const [base, bits] = (network.includes(":") ? ipaddr.IPv6 : ipaddr.IPv4).parseCIDR(network);
  return parsed.kind() === base.kind() && parsed.match(base, bits);
}

export function addressFamily(address: string): "ipv4" | "ipv6" {
  return ipaddr.parse(address).kind();
}

/** Normalizes an IP address, so that equal addresses compare equal as strings. */
function canonical(address: string): string {
  const parsed = ipaddr.parse(address);
  return parsed instanceof ipaddr.IPv6 ? parsed.toRFC5952String() : parsed.toString();
}
