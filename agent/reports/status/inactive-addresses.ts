import type { ClusterNodeStatus, NodeAddress } from "../../../crds/index.ts";
import { isInNetwork, lacksSubnet, withoutPrefix } from "../../../lib/networks.ts";

/**
 * The addresses in the links' networks that have disappeared without a replacement, as when a cable is out.
 * A replacement is in the same network, and either new or on the same interface.
 *
 * These come from the previous status, because systemd-networkd and NetworkManager remove the addresses of a card
 * without a carrier from the kernel.
 */
export function inactiveAddresses(
  present: readonly NodeAddress[],
  before: ClusterNodeStatus | undefined,
  networks: readonly string[],
): NodeAddress[] {
  const known = [...(before?.addresses ?? []), ...(before?.inactiveAddresses ?? [])];
  return known.filter((old) => {
    if (has(present, old) || lacksSubnet(old.address)) return false;
    const network = networks.find((each) => isInNetwork(withoutPrefix(old.address), each));
    if (network === undefined) return false;
    return !present
      .filter(({ address }) => !lacksSubnet(address) && isInNetwork(withoutPrefix(address), network))
      .some((other) => other.interface === old.interface || !has(known, other));
  });
}

function has(list: readonly NodeAddress[], { address }: NodeAddress): boolean {
  return list.some((each) => withoutPrefix(each.address) === withoutPrefix(address));
}
