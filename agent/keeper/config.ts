import { readFileSync } from "node:fs";

/** /etc/quorate/keeper.json. The agent writes it from Cluster.spec.ha and ClusterNode.spec.watchdog. */
export interface KeeperConfig {
  /** Path of the watchdog device, e.g. /dev/watchdog0. */
  device: string;
  /** The watchdog timeout to set on the device. */
  timeoutSeconds: number;
  /** How recently corosync must have confirmed quorum for the watchdog to be petted. */
  proofMaxAgeMilliseconds: number;
  /**
   * Timeout of a corosync query. It may exceed `proofMaxAgeMilliseconds`, because an answer that comes too late to
   * prove quorum can still show that corosync has not stalled.
   */
  corosyncTimeoutMilliseconds: number;
  /** If set, petting the watchdog on quorum also needs ping replies this recent from hosts with a majority of votes. */
  contactMaxAgeMilliseconds?: number;
  /** If set, the watchdog is petted without quorum for this long after a successful Lease renewal was sent. */
  leaseMaxAgeMilliseconds?: number;
  /** Corosync's token timeout (default 3000). A corosync that stalled for longer may report outdated quorum. */
  tokenMilliseconds: number;
  /**
   * How long corosync must respond again after a stall before its quorum is trusted: the consensus timeout plus a
   * margin. Default: 5000.
   */
  settleMilliseconds: number;
  /**
   * Whether arming the watchdog requires systemd's file descriptor store (the default; `None` is for tests). The store
   * keeps the device open if the keeper crashes. Closing it would pet the watchdog, and so delay the host's reset.
   */
  descriptorStore: "Required" | "None";
  /** The watchdogs' directory in sysfs. Default: /sys/class/watchdog. */
  sysfs: string;
}

/** Interval between corosync queries. */
export const POLL_MS = 500;

/** Timeout of a corosync query. Two queries must fit in the token timeout, or a slow corosync would seem stalled. */
export function questionLimitMs(proofMaxAgeMilliseconds: number, tokenMilliseconds: number): number {
  return Math.max(proofMaxAgeMilliseconds, Math.floor((tokenMilliseconds - 200) / 2));
}

/** Parses and validates keeper.json. @throws Error that names the invalid field and its allowed values */
export function parseConfig(text: string): KeeperConfig {
  const given: unknown = JSON.parse(text);
  if (typeof given !== "object" || given === null) throw new Error("keeper.json: an object is expected");
  const fields = new Map(Object.entries(given));
  const take = (name: string, fallback: unknown) => {
    const value = fields.get(name) ?? fallback;
    fields.delete(name);
    return value;
  };
  const number = (name: string, from: number, to: number, fallback?: number) => {
    const value = take(name, fallback);
    if (typeof value !== "number" || !Number.isInteger(value) || value < from || value > to) {
      throw new Error(`keeper.json: ${name} must be a whole number from ${from} to ${to}`);
    }
    return value;
  };
  const path = (name: string, fallback?: string) => {
    const value = take(name, fallback);
    if (typeof value !== "string" || !/^\/[^\0\n]+$/.test(value))
      throw new Error(`keeper.json: ${name} must be an absolute path`);
    return value;
  };
  const descriptorStore = take("descriptorStore", "Required");
  if (descriptorStore !== "Required" && descriptorStore !== "None")
    throw new Error("keeper.json: descriptorStore must be Required or None");
  const maxAge = (name: string) => (fields.has(name) ? { [name]: number(name, 1000, 60_000) } : {});
  const config: KeeperConfig = {
    device: path("device"),
    timeoutSeconds: number("timeoutSeconds", 3, 600),
    proofMaxAgeMilliseconds: number("proofMaxAgeMilliseconds", 100, 60_000),
    corosyncTimeoutMilliseconds: number("corosyncTimeoutMilliseconds", 100, 60_000),
    ...maxAge("contactMaxAgeMilliseconds"),
    ...maxAge("leaseMaxAgeMilliseconds"),
    tokenMilliseconds: number("tokenMilliseconds", 100, 300_000, 3000),
    settleMilliseconds: number("settleMilliseconds", 0, 600_000, 5000),
    descriptorStore,
    sysfs: path("sysfs", "/sys/class/watchdog"),
  };
  if (fields.size > 0) throw new Error(`keeper.json: unknown field ${[...fields.keys()].join(", ")}`);
  if (config.corosyncTimeoutMilliseconds > Math.max(config.tokenMilliseconds, config.proofMaxAgeMilliseconds)) {
    throw new Error(
      "keeper.json: corosyncTimeoutMilliseconds must not be more than tokenMilliseconds: a later answer counts as silence",
    );
  }
  if (shortestUsableTimeoutMs(config) > config.timeoutSeconds * 1000) {
    throw new Error(
      `keeper.json: timeoutSeconds is too short: a host that answers as slowly as allowed would reset; at least ${shortestUsableTimeoutMs(config)} ms`,
    );
  }
  return config;
}

/** The shortest watchdog timeout that a healthy host survives: the longest gap between pets, plus one poll. */
export function shortestUsableTimeoutMs(config: KeeperConfig): number {
  return config.proofMaxAgeMilliseconds + 2 * POLL_MS;
}

export function loadConfig(path: string): KeeperConfig {
  return parseConfig(readFileSync(path, "utf8"));
}
