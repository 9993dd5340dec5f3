/** Describes a host's addresses, and the interfaces behind them, from `ip -json -details address`. Pure. */
import { isHostLocalBridge } from "../../../lib/networks.ts";

export interface AddressDetails {
  /** With prefix length. */
  readonly address: string;
  readonly interface?: string;
  /** The network cards below the interface's VLANs, bridges and bonds. Empty for a tunnel or a pod network. */
  readonly cards?: readonly string[];
  readonly isDown?: boolean;
  /** The address is leased by DHCP, or derived from a router advertisement. */
  readonly expires?: boolean;
  /** The kernel prefers another address of the subnet. That is usual for virtual and IPv6 privacy addresses. */
  readonly isSecondary?: boolean;
}

interface Link {
  readonly ifname: string;
  readonly flags: readonly string[];
  readonly link?: string | null;
  readonly master?: string;
  readonly linkinfo?: { readonly info_kind?: string };
  readonly addr_info?: readonly Readonly<Record<string, unknown>>[];
}

const UNROUTED = /^(127\.|::1$|169\.254\.|fe80:)/;
const TUNNEL_KIND = /^(wireguard|ovpn|vxlan|geneve|(ip6)?gre|ipip|ip6tnl|sit|vti|xfrm|ppp)/;
/** Overlays that can look like an ordinary bridge or veth. */
const OVERLAY_NAME = /^(weave|flannel|cilium_|kube-|antrea-|ovn|wg\d)/;

export function addressDetails(json: string): AddressDetails[] {
  const links = JSON.parse(json) as Link[];
  const isUp = ({ flags }: Link) => flags.includes("LOWER_UP");
  return links.flatMap((link) => {
    const addresses = link.addr_info?.filter(({ local }) => local && !UNROUTED.test(String(local))) ?? [];
    const cards = addresses.length > 0 ? cardsOf(link, links) : [];
    return addresses.map(({ local, prefixlen, dynamic, secondary, temporary, deprecated }) => ({
      address: `${local}/${prefixlen}`,
      interface: link.ifname,
      // `ip` does not show which network card an Open vSwitch port uses, so assume that all such ports share one.
      cards: cards.map((card) => (kindOf(card) === "openvswitch" ? "Open vSwitch" : card.ifname)),
      // Check a bridge's network cards too: a guest's tap device keeps the bridge up even with the cable unplugged.
      isDown: !isUp(link) || (cards.length > 0 && !cards.some(isUp)),
      expires: dynamic === true,
      isSecondary: Boolean(secondary || temporary || deprecated),
    }));
  });
}

function cardsOf(link: Link, links: readonly Link[]): Link[] {
  const { ifname } = link;
  const kind = kindOf(link);
  if (TUNNEL_KIND.test(kind) || /^(tun|dummy)$/.test(kind) || OVERLAY_NAME.test(ifname) || isHostLocalBridge(ifname))
    return [];
  const parent = /vlan$/.test(kind) ? links.find((each) => each.ifname === link.link) : undefined;
  if (parent !== undefined) return cardsOf(parent, links);
  if (!/^(bridge|bond|team)$/.test(kind)) return [link];
  const ports = links.filter(({ master }) => master === ifname);
  const cards = ports.flatMap((port) => cardsOf(port, links));
  // A bridge's veth ports normally lead to guests or pods. Count them as network cards only if the bridge has no other
  // uplink, as when the host is itself a container.
  const others = cards.filter((card) => kindOf(card) !== "veth");
  return others.length > 0 || ports.some((port) => TUNNEL_KIND.test(kindOf(port))) ? others : cards;
}

function kindOf({ linkinfo }: Link): string {
  return linkinfo?.info_kind ?? "";
}
