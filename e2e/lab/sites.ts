import { LabCgroups } from "./cgroups.ts";
import type { LabHost } from "./host.ts";
import type { Lab } from "./lab.ts";
import { joinPrefix } from "./namespace.ts";
import { layout } from "./state.ts";
import { tearDown } from "./tear-down.ts";
import { all, type LabOptions, labUp } from "./up.ts";
import { type End, WAN_DEVICE, Wan, type WanOptions, wanAddress } from "./wan.ts";

/** One of two labs. All labs use the same addresses, so each site's router translates those of its hosts one to one. */
export class Site {
  readonly lab: Lab;
  readonly end: End;

  constructor(lab: Lab, end: End) {
    this.lab = lab;
    this.end = end;
  }

  /** Where the other site reaches a host. */
  addressOf(host: LabHost): string {
    return wanAddress(this.end, host.number);
  }

  /** Kills the hosts and the API server at once. */
  async powerOff(): Promise<void> {
    await all([this.lab.controlPlane.stopApiServer("SIGKILL"), ...this.lab.hosts.map((host) => host.powerOff())]);
  }

  async powerOn(): Promise<void> {
    await all([this.lab.controlPlane.startApiServer(), ...this.lab.hosts.map((host) => host.powerOn())]);
  }
}

/** Two labs, each with its own Kubernetes, and the link between them. */
export class Sites {
  readonly first: Site;
  readonly second: Site;
  readonly wan: Wan;

  constructor(first: Lab, second: Lab) {
    this.first = new Site(first, 1);
    this.second = new Site(second, 2);
    this.wan = new Wan([first.record.holder?.pid ?? 0, second.record.holder?.pid ?? 0]);
  }

  /** The site's router lets no connection in. Its hosts can still open them. */
  async closeFirewall({ end }: Site): Promise<void> {
    const rule = `iifname ${WAN_DEVICE} ct state new drop`;
    await this.wan.nft(end, `table ip wan { chain firewall { type filter hook forward priority 0; ${rule}; }; }`);
  }
}

export type SiteNames = readonly [first: string, second: string];

/**
 * Brings up two labs and joins them. They outlive this process: end them with `sitesDown`.
 * @param secondHosts of the second lab
 */
export async function sitesUp(
  names: SiteNames,
  options: Omit<LabOptions, "name"> & WanOptions,
  secondHosts = options.hosts,
): Promise<Sites> {
  const labs = [
    labUp({ ...options, name: names[0] }),
    labUp({ ...options, name: names[1], hosts: secondHosts }),
  ] as const;
  await all(labs);
  const sites = new Sites(...(await Promise.all(labs)));
  await sites.wan.start(layout(names[0]).log("wan"), { ...options, prefix: joinPrefix(new LabCgroups(names[0])) });
  for (const site of [sites.first, sites.second]) {
    await site.lab.run("sh", ["-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"]);
    await sites.wan.nft(site.end, translation(site));
  }
  return sites;
}

export async function sitesDown(names: SiteNames): Promise<void> {
  await all(names.map((name) => tearDown(name)));
}

function translation(site: Site): string {
  const rules = (rule: (inner: string, outer: string) => string) =>
    site.lab.hosts.map((host) => `${rule(host.address(), site.addressOf(host))};`).join(" ");
  return `table ip wan {
    chain inward { type nat hook prerouting priority dstnat; ${rules((inner, outer) => `ip daddr ${outer} dnat to ${inner}`)} }
    chain outward { type nat hook postrouting priority srcnat; ${rules((inner, outer) => `oifname ${WAN_DEVICE} ip saddr ${inner} snat to ${outer}`)} }
  }`;
}
