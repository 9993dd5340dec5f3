/** Converts Proxmox VE's datacenter.cfg to settings of the Cluster. Pure. */
import ipaddr from "ipaddr.js";
import { bandwidthOf, type Context } from "./context.ts";
import { parseKeyFile } from "./formats.ts";
import type { Leftovers, Settings } from "./settings.ts";

const FILE = "datacenter.cfg";
const OF_THE_WEB_INTERFACE = "it is about the web interface of Proxmox VE, so nothing is to do";
const ALERTS = "use the alerts of the chart (docs/reference/metrics.md)";

const DEFAULT_IDS = { lower: 100, upper: 1_000_000 };

const LEFTOVERS: Leftovers = {
  defaults: { fencing: "watchdog" },
  advice: {
    ...Object.fromEntries(
      ["console", "consent-text", "language", "registered-tags", "tag-style", "u2f", "user-tag-access", "webauthn"].map(
        (key) => [key, OF_THE_WEB_INTERFACE],
      ),
    ),
    keyboard: "set the layout in your VNC viewer and in the guest",
    email_from: ALERTS,
    notify: ALERTS,
    fencing: "give each ClusterNode its fence devices (docs/concepts/fencing.md)",
    http_proxy: "set the proxy in /etc/environment of the hosts (docs/how-to/images.md)",
    mac_prefix: "imported cards keep their addresses; give new ones a macAddress if the prefix matters",
    "bwlimit.migration":
      "moves share spec.replication.hostBandwidth of the Cluster; to limit them further, set spec.bandwidth of a Migration",
  },
};

export interface Datacenter {
  readonly spec: object;
  readonly notes: string | undefined;
  /** The `spec.transfer` of each imported ReplicationJob. */
  readonly transfer: object | undefined;
}

/** Converts datacenter.cfg to Cluster settings. @param corosync the IP addresses that carry corosync's traffic */
export function datacenterOf({ files, notices }: Context, corosync: readonly string[]): Datacenter {
  const { settings, notes, sections, raw } = parseKeyFile(FILE, files.get(FILE) ?? "", notices);
  for (const place of [...sections.map((section) => section.place), ...raw.map(({ line }) => ({ file: FILE, line }))])
    notices.add(place, "this belongs into the file of a guest, and is left out with what is below it; correct it");
  const [crs, ids] = [settings.options("crs"), settings.options("next-id")];
  const [lower = DEFAULT_IDS.lower, upper = DEFAULT_IDS.upper] = [
    ids.integer("lower", 1, 999_999_999),
    ids.integer("upper", 1, 1_000_000_000),
  ];
  if (lower >= upper) ids.say("the range is empty, and is left out; set spec.guestIds of the Cluster");
  const policies = { conditional: "Conditional", freeze: "Freeze", failover: "Failover", migrate: "Migrate" };
  const isInsecure = settings.flag("migration_unsecure");
  const hostBandwidth = bandwidthOf((settings.options("bwlimit").decimal("default") ?? 0) * 1024);
  const spec = {
    guestIds: freeIds(files, lower < upper ? { lower, upper } : DEFAULT_IDS),
    replication: unlessEmpty({ hostBandwidth }),
    migration:
      transferOf(settings.options("migration", "type"), corosync) ?? (isInsecure ? { type: "Insecure" } : undefined),
    ha: unlessEmpty({
      shutdownPolicy: settings.options("ha").choice("shutdown_policy", policies),
      maxWorkers: settings.integer("max_workers", 1, 64),
      scheduler: unlessEmpty({
        mode: crs.choice("ha", { basic: "Basic", static: "Static", dynamic: "Dynamic" }),
        rebalanceOnStart: crs.flag("ha-rebalance-on-start"),
      }),
    }),
  };
  const transfer = transferOf(settings.options("replication", "type"), corosync);
  const description = notes || settings.text("description");
  settings.finish(LEFTOVERS);
  return { spec, transfer, notes: notices.notes({ file: FILE }, description) };
}

/** The vmid range for new guests, above all existing ones: guests that are not imported still have disks on hosts. */
function freeIds(files: Context["files"], { lower, upper }: typeof DEFAULT_IDS): object {
  const vmids = [...files.keys()].map((path) => Number(/\/([0-9]+)\.conf$/.exec(path)?.[1]));
  const above = vmids.filter((vmid) => vmid + 1 < upper).reduce((least, vmid) => Math.max(least, vmid + 1), lower);
  return { lower: above, upper };
}

function transferOf(options: Settings, corosync: readonly string[]): object | undefined {
  const type = options.choice("type", { secure: "Secure", insecure: "Insecure" });
  const network = networkOf(
    options.valid("network", (text) => networkOf(text) !== undefined, "a network of hosts, such as 10.6.0.0/24"),
  );
  const range = network === undefined ? undefined : ipaddr.parseCIDR(network);
  const isIn = (address: ipaddr.IPv4 | ipaddr.IPv6) => address.kind() === range?.[0].kind() && address.match(range);
  if (corosync.some((address) => ipaddr.isValid(address) && isIn(ipaddr.parse(address))))
    options.note(
      "network",
      "this is corosync's preferred link, where a transfer can delay the heartbeat; choose another network, or limit the bandwidth",
    );
  return unlessEmpty({ type, network });
}

/** Normalizes a CIDR to its network address, since Proxmox VE also accepts a host address. Undefined if unusable. */
function networkOf(text: string | undefined): string | undefined {
  if (text === undefined || !ipaddr.isValidCIDR(text)) return undefined;
  const [address, bits] = ipaddr.parseCIDR(text);
  const isV4 = address.kind() === "ipv4";
  const first = (isV4 ? ipaddr.IPv4 : ipaddr.IPv6).networkAddressFromCIDR(text).toString();
  const isSpecial = /^((0|127|22[4-9]|2[3-5][0-9])\.|::|0:|fe[89ab].:|ff..:)/.test(first);
  return bits < 8 || bits === (isV4 ? 32 : 128) || isSpecial ? undefined : `${first}/${bits}`;
}

function unlessEmpty<T extends object>(fields: T): T | undefined {
  return Object.values(fields).some((value) => value !== undefined) ? fields : undefined;
}
