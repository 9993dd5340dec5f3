import { BlockList, isIPv6 } from "node:net";

export function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}

/** Whether the address is in the network; false for an invalid address. @param network a valid CIDR */
export function isInNetwork(address: string, network: string): boolean {
  const [base = "", bits] = network.split("/");
  const list = new BlockList();
  list.addSubnet(base, Number(bits), familyOf(base));
  return list.check(address, familyOf(address));
}

/** Whether the name is that of a private bridge of Docker, Kubernetes, libvirt or LXC, which reaches no other host. */
export function isHostLocalBridge(name: string): boolean {
  return /^(docker|cni|virbr|lxcbr|br-[0-9a-f]{12}$)/.test(name);
}
