import { isIP } from "node:net";
import type { Tap } from "./taps.ts";

const MOST = 32;
const NOT_REACHABLE = /^(127\.|169\.254\.|0\.0\.0\.0$|::1?$|fe[89ab].:)/i;

interface Interface {
  readonly "hardware-address"?: unknown;
  readonly "ip-addresses"?: unknown;
}

/**
 * The IP addresses of a machine's cards and their bridges and VLANs, in the order of its networks, IPv4 first.
 * @param answer the untrusted result of `guest-network-get-interfaces`
 */
export function addressesIn(answer: unknown, taps: readonly Pick<Tap, "macAddress">[]): string[] {
  const interfaces = listOf<Interface>(answer);
  const addresses = taps
    .flatMap(({ macAddress }) => interfaces.filter((each) => each["hardware-address"] === macAddress))
    .flatMap((each) => listOf<{ "ip-address"?: unknown }>(each["ip-addresses"]).map((one) => one["ip-address"]))
    .filter((address) => typeof address === "string");
  return usable(addresses);
}

export function usable(addresses: readonly string[]): string[] {
  const valid = addresses.filter((each) => isIP(each) !== 0 && !each.includes("%") && !NOT_REACHABLE.test(each));
  return [...new Set(valid)].sort((a, b) => isIP(a) - isIP(b)).slice(0, MOST);
}

function listOf<T>(value: unknown): T[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === "object" && each !== null) : [];
}
