/** A container's /etc/network/interfaces. Pure. */
import type { GuestContainerNetwork } from "../../../../crds/index.ts";
import { splitAtBlock, withBlock } from "./marked-block.ts";

/** Matches the stanza options that Quorate derives from the Guest's spec. */
const OF_THE_SPEC = /^(address|netmask|gateway|broadcast|network|hwaddress)\s|^pre-up ip .* 2>\/dev\/null \|\| :$/;

/** The lines that a user added to the `iface` stanzas of /etc/network/interfaces, by a key such as `eth0 inet`. */
type Options = Map<string, string[]>;

export function asksDhcp({ address, dhcp = true }: GuestContainerNetwork): boolean {
  return address === undefined && dhcp;
}

/** Returns /etc/network/interfaces with new stanzas for `networks`. Keeps the user's own options and stanzas. */
export function interfacesFile(present: string, networks: readonly GuestContainerNetwork[]): string {
  const text = present || "auto lo\niface lo inet loopback\n";
  const options: Options = new Map();
  const isManaged = (name: string) => networks.some((network) => network.name === name);
  takeStanzas(splitAtBlock(text)?.[1] ?? "", () => true, options);
  const kept = takeStanzas(withBlock(text, []), isManaged, options);
  const unmanaged = [...options].filter(([key]) => !isManaged(key.split(" ")[0] ?? ""));
  return withBlock(kept, [
    ...networks.flatMap((network) => stanzasOf(network, options)),
    ...unmanaged.flatMap(([key, lines]) => [`iface ${key} manual`, ...lines]),
  ]);
}

/** Removes the selected interfaces from /etc/network/interfaces text. Saves their user-added lines in `options`. */
function takeStanzas(text: string, isTaken: (name: string) => boolean, options: Options): string {
  let stanza: string | undefined;
  const kept = text.split("\n").flatMap((line) => {
    const [keyword = "", ...rest] = line.trim().split(/\s+/);
    if (/^(auto|allow-.*)$/.test(keyword)) {
      stanza = undefined;
      const others = rest.filter((name) => !isTaken(name));
      return others.length === 0 ? [] : [keyword, ...others].join(" ");
    }
    if (/^(iface|mapping|source.*)$/.test(keyword))
      stanza = keyword === "iface" && isTaken(rest[0] ?? "") ? `${rest[0]} ${rest[1] ?? "inet"}` : undefined;
    else if (stanza !== undefined && /^[^#]/.test(keyword) && !OF_THE_SPEC.test(line.trim()))
      options.set(stanza, [...(options.get(stanza) ?? []), `\t${line.trim()}`]);
    return stanza === undefined ? line : [];
  });
  return kept.join("\n");
}

function stanzasOf(network: GuestContainerNetwork, options: Options): string[] {
  const { name } = network;
  const stanza = (family: "inet" | "inet6", method: string, address?: string, gateway?: string) => {
    const own = options.get(`${name} ${family}`) ?? [];
    if (address === undefined)
      return family === "inet6" && own.length === 0 ? [] : [`iface ${name} ${family} ${method}`, ...own];
    // Delete the address and route that LXC has set before the container boots, or ifup would fail to add them.
    const clear = (what: string) => `\tpre-up ip -${family === "inet" ? 4 : 6} ${what} dev ${name} 2>/dev/null || :`;
    const route = gateway === undefined ? [] : [`\tgateway ${gateway}`, clear("route del default")];
    return [
      `iface ${name} ${family} static`,
      `\taddress ${address}`,
      ...route,
      clear(`address del ${address}`),
      ...own,
    ];
  };
  return [
    `auto ${name}`,
    ...stanza("inet", asksDhcp(network) ? "dhcp" : "manual", network.address, network.gateway),
    ...stanza("inet6", "manual", network.ipv6Address, network.ipv6Gateway),
  ];
}
