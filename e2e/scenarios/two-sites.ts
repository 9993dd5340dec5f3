/**
 * What the scenario of two sites and the demo share: two small clusters, and a machine that writes numbered records.
 */
import assert from "node:assert/strict";
import type { GuestMirror } from "../../crds/index.ts";
import type { Site, Sites } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";
import { RecordClient } from "./live-clients.ts";
import { PATIENCE_MS, startLiveGuest } from "./live-guest.ts";

export const GUEST = "web1";
/** Random bytes on each of its storages: a full send cannot be smaller. */
export const BALLAST_BYTES = 6 * 2 ** 20;
/** What each site accepts. The tiny machine names its kernel, which is a file of the host. */
export const ACCEPT = `--guests ${GUEST} --storage tank,trees --bridge br0 --room 1Gi --allow HostFiles`;
/** A long watchdog timeout: a single host has no failover target, and two labs keep this machine busy. */
const CLUSTER = { storages: STORAGES, ha: { watchdogTimeoutSeconds: 60 } };

/** An administrator's access to one site. */
export class Place {
  readonly name: string;
  readonly site: Site;
  readonly installed: Installed;
  readonly #say: (line: string) => void;

  constructor(name: string, site: Site, installed: Installed, say: (line: string) => void) {
    this.name = name;
    this.site = site;
    this.installed = installed;
    this.#say = say;
  }

  /** The hosts' addresses as seen from the other site, separated by commas. */
  get addresses(): string {
    return this.site.lab.hosts.map((host) => this.site.addressOf(host)).join(",");
  }

  /** Runs `kubectl quorate`, and prints the command and its output. @returns the output */
  async plugin(words: string): Promise<string> {
    this.#say(`${this.name}$ kubectl quorate ${words}`);
    const plugin = this.installed.startPlugin(words.split(" "), { timeout: PATIENCE_MS });
    for await (const line of plugin.iterable({ from: "stdout" })) this.#say(`    ${line}`);
    return (await plugin).stdout;
  }

  pair(other: Place, flags: string): Promise<string> {
    return this.plugin(`peer pair ${other.name} --peer-kubeconfig ${other.site.lab.kubeconfig} ${flags}`);
  }

  mirror(): Promise<GuestMirror> {
    return this.installed.get("guestmirror", GUEST);
  }

  /** Waits until the guest runs here, and resumes writing records. `found` has the existing count per volume. */
  async write(): Promise<{ client: RecordClient; found: readonly number[] }> {
    const host = this.site.lab.host(await this.installed.untilRunning(GUEST, PATIENCE_MS));
    const address = await this.installed.addressOf(host, GUEST, PATIENCE_MS);
    const { client, found } = await RecordClient.connect(this.site.lab, address);
    await client.writesOn();
    return { client, found: found.last };
  }
}

/** Installs the chart at both sites, and makes a cluster of the hosts of each. */
export async function installSites(sites: Sites, say: (line: string) => void): Promise<[east: Place, west: Place]> {
  const install = async (name: string, site: Site) => {
    const hosts = site.lab.hosts.map((host) => host.name);
    const installed = await Installed.install(site.lab, {
      values: ["controllers.replicas=1", "controllers.drain=false", "relay.enabled=false"],
    });
    await installed.applyExamples((object) => {
      if (object.kind === "Cluster") return { ...object, spec: { ...object.spec, ...CLUSTER } };
      return object.kind === "Namespace" || hosts.includes(object.metadata.name) ? object : undefined;
    });
    await installed.untilQuorate(PATIENCE_MS);
    return new Place(name, site, installed, say);
  };
  return Promise.all([install("east", sites.first), install("west", sites.second)]);
}

/** Starts the guest under HA, with volumes on ZFS and btrfs. */
export async function createGuest({ installed }: Place): Promise<void> {
  const volumes = [{ name: "ballast", storageName: "tank", size: "16Mi" }];
  await startLiveGuest(installed, { name: GUEST, storageName: "tank", records: { storageName: "trees" }, volumes });
  await fill(installed);
}

/** Writes random data past the records, from the host because the emulated guest is slow. */
export async function fill(installed: Installed): Promise<void> {
  const { vmid } = (await installed.guest(GUEST)).status ?? {};
  const flags = ["if=/dev/urandom", "bs=1M", "seek=9", `count=${BALLAST_BYTES / 2 ** 20}`, "conv=notrunc,fsync"];
  for (const disk of [`/srv/tank/vm-${vmid}-ballast/disk.raw`, `/srv/btrfs/vm-${vmid}-records/live/disk.raw`])
    await installed.lab.host("n1").run("dd", [...flags, `of=${disk}`]);
}

/**
 * A planned promotion under a client that writes. Each record that was confirmed must arrive.
 * @returns the client at `to`
 */
export async function promote(to: Place, writing: RecordClient): Promise<{ client: RecordClient; records: number }> {
  using before = writing;
  await to.plugin(`promote ${GUEST}`);
  const { client, found } = await to.write();
  const records = before.acknowledged;
  if (found.every((last) => last >= records)) return { client, records };
  client[Symbol.dispose]();
  return assert.fail(`${records} records were confirmed, and the volumes at ${to.name} have ${found.join(" and ")}`);
}
