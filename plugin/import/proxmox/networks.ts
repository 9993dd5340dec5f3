/** The network cards of a machine, and its settings for cloud-init. Pure. */
import { isIP } from "node:net";
import { INTERFACE_NAMES, isBridge, isMacAddress, MAX_NETWORKS } from "../machines.ts";
import { percentDecoded } from "./formats.ts";
import type { Settings } from "./settings.ts";

const MODELS = /^(virtio|e1000.*|i825.*|ne2k_.*|pcnet|rtl8139|vmxnet3)$/;

export interface Network {
  readonly name: string;
  readonly bridge: string;
  readonly macAddress: string | undefined;
  readonly model: string | undefined;
  readonly vlan: number | undefined;
  readonly address?: string | undefined;
  readonly gateway?: string | undefined;
}

export function networksOf(settings: Settings, hasCloudInit: boolean): Network[] {
  const networks: Network[] = [];
  for (const key of settings.keys(/^net[0-9]{1,2}$/)) {
    const card = settings.options(key, "model");
    // The usual way to write both is `virtio=MAC`.
    const [short] = card.keys(MODELS);
    const model = short ?? card.text("model") ?? "virtio";
    const isFree = (mac: string) =>
      isMacAddress(mac) && !networks.some((other) => other.macAddress === mac.toLowerCase());
    const macAddress = card.valid(short ?? "macaddr", isFree, "a MAC address of its own")?.toLowerCase();
    const bridge = card.text("bridge") ?? "";
    const vlan = card.valid("tag", (text) => /^[1-9][0-9]{0,3}$/.test(text) && Number(text) <= 4094, "a VLAN");
    const problem = problemOf(card, bridge, vlan, networks.length);
    if (problem !== undefined) {
      card.drop(`the card is left out: ${problem}`);
      continue;
    }
    if (model !== "virtio" && model !== "e1000e")
      card.say(
        `the ${model.slice(0, 40)} becomes an E1000e, which the guest sees as a new card; give it its address again`,
      );
    if (vlan !== undefined) card.note("tag", `the bridge ${bridge} must be VLAN aware (vlan_filtering) on every node`);
    networks.push({
      ...{ name: key, bridge, macAddress },
      model: model === "virtio" ? undefined : "E1000e",
      vlan: vlan === undefined ? undefined : Number(vlan),
      ...(hasCloudInit && addressOf(settings.options(key.replace("net", "ipconfig")))),
    });
  }
  const [first] = networks;
  if (first !== undefined && !hasCloudInit && !isWindows(settings)) settings.note(first.name, INTERFACE_NAMES);
  if (hasCloudInit)
    for (const [index, { name }] of networks.entries())
      if (name !== `net${index}`)
        settings.note(name, `cloud-init names this card eth${index}; check what refers to its name in the guest`);
  return networks;
}

export function isWindows(settings: Settings): boolean {
  return settings.text("ostype")?.startsWith("w") === true;
}

/** A card is better left out than plugged into a network that it was kept from. */
function problemOf(card: Settings, bridge: string, vlan: string | undefined, count: number): string | undefined {
  if (!isBridge(bridge)) return "it has no bridge, and Quorate has no NAT; add it to machine.networks with one";
  if (card.flag("link_down") === true) return "it is disconnected; add it to machine.networks when it is needed";
  if (vlan === undefined && card.text("tag") !== undefined) return "its VLAN is not known; add it to machine.networks";
  return count < MAX_NETWORKS ? undefined : `a machine has at most ${MAX_NETWORKS}`;
}

/** A card has one static address, or else DHCP for IPv4. */
function addressOf(config: Settings): Pick<Network, "address" | "gateway"> {
  const [ip, gw] = config.keys(/^ip$/).length === 0 && isCidr(config.text("ip6") ?? "") ? ["ip6", "gw6"] : ["ip", "gw"];
  const address = config.valid(ip, (text) => text === "dhcp" || isCidr(text), "an address with its prefix length");
  if (ip === "ip" && config.keys(/^ip6$/).length > 0)
    config.note(
      "ip6",
      "not taken over; for IPv6 beside IPv4, or by SLAAC or DHCP, write machine.cloudInit.networkData",
    );
  if (config.keys(/^ip$/).length === 0 && address === undefined)
    config.say(
      "the card has no address for IPv4, and gets one by DHCP; to prevent that, write machine.cloudInit.networkData",
    );
  if (address === undefined || address === "dhcp") return {};
  return { address, gateway: config.valid(gw, isAddress, "an IP address") };
}

function isAddress(text: string): boolean {
  return isIP(text) !== 0 && !/%|^::ffff:/i.test(text);
}

function isCidr(text: string): boolean {
  const [, address = "", bits] = /^([^/]+)\/(0|[1-9][0-9]{0,2})$/.exec(text) ?? [];
  return isAddress(address) && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
}

export function cloudInitOf(settings: Settings): object {
  const within = (key: string, all: readonly string[], isValid: (text: string) => boolean, most: number) => {
    const kept = all.filter(isValid).slice(0, most);
    if (kept.length < all.length)
      settings.note(
        key,
        `only ${kept.length} of ${all.length} are taken over; put the others into machine.cloudInit.userData`,
      );
    return kept;
  };
  const keys = percentDecoded(settings.text("sshkeys") ?? "")
    .split(/[\r\n]/)
    .map((key) => key.trim())
    .filter((key) => /^[^#]/.test(key));
  return {
    user: settings.valid("ciuser", (text) => /^[a-z_][a-z0-9_-]{0,31}$/.test(text), "a user name in lower case"),
    sshKeys: within("sshkeys", keys, (key) => key.length <= 4096 && !key.includes("PRIVATE KEY"), 16),
    nameservers: within("nameserver", settings.list("nameserver"), isAddress, 4),
  };
}
