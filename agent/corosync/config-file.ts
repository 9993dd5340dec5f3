import { describeConf, readConf } from "../../corosync/conf/index.ts";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Host } from "../host/index.ts";
import { cmapNodeIds, cmapNumber, parseCmap } from "./cmap.ts";
import { requireAllowedConf } from "./conf-allowed.ts";
import { type ConfSummary, summarizeConf } from "./conf-text.ts";
import { keepForeignFile, keepForeignUsers, requireLoadedConf } from "./foreign-files.ts";
import { checkHostName } from "./host-name.ts";
import { needsRestart } from "./missed-changes.ts";
import { judgePresentConf, type PresentConf } from "./present-conf.ts";
import { type Quorum, readQuorum } from "./quorum.ts";

export const CONF_PATH = "/etc/corosync/corosync.conf";
/** The configuration before the last change. */
export const BACKUP_PATH = "/etc/corosync/corosync.conf.quorate-backup";
export const AUTHKEY_PATH = "/etc/corosync/authkey";

const COMMAND_TIMEOUT_MS = 5000;
const VERIFY_LIMIT_MS = 5000;

export interface WantedConfig {
  /** The text, rendered by the membership controller. */
  conf: string;
  /** The config_version that must stand in it. */
  version: number;
  /** This node's id, which must stand in its nodelist. */
  nodeId: number;
  /** The corosync key. It is written when it differs, and only while corosync does not run. Never part of a message. */
  authkey?: Uint8Array;
  permit?: WritePermit;
  /**
   * Stops corosync, writes, and starts it again. With this, a host that has missed changes (`needsRestart`) needs no
   * permit.
   */
  restart?: (write: () => Promise<void>) => Promise<void>;
  /** A person gave up the cluster that this host was configured for by others. */
  replacesForeign?: boolean;
}

/**
 * When a host's configuration may change. A partition without quorum changes nothing.
 *
 * - `Quorate` (default): corosync runs and is quorate or among a majority (`isMajorityOf`), or the host has no
 *   configuration yet.
 * - `Stopped`: also when corosync does not run. A node that missed changes while it was down needs this: corosync
 *   leaves the ring again if its config_version is lower than that of the members.
 * - `OldKey`: also when corosync runs without quorum, because it has a key from before a rotation and nobody hears it.
 * - `Override`: in any state of corosync. Only while a quorum override is active.
 */
export type WritePermit = "Quorate" | "Stopped" | "OldKey" | "Override";

export interface AppliedConfig {
  /**
   * `Unchanged`: written and running already. `Written`: corosync does not run (or answer) and reads it when it starts.
   * `Loaded`, `Restarted`: it runs.
   */
  outcome: "Unchanged" | "Written" | "Loaded" | "Restarted";
  version: number;
}

/**
 * Writes corosync.conf and the key on the host, and loads them into the running corosync.
 *
 * The file always holds either the old or the new text. If corosync refuses the new configuration, the previous one is
 * restored and loaded again. `corosync-cfgtool -R` makes every node of the ring read its own file again; those without
 * a new one go on unchanged.
 *
 * A file that Quorate did not write stays, and its key too, unless a person gave that cluster up, or this one continues
 * it: it has its name and its key. What is replaced then is kept (`keepForeignFile`).
 *
 * @throws QuorateError ConfigInvalid, HostNameTaken, ConfigVersionNotNewer, OtherCluster, AuthKeyInUse, NodeNotQuorate:
 * nothing was written. ConfigNotLoaded:
 * the message says what is running and on the disk now.
 */
export async function applyConfig(
  host: Host,
  wanted: WantedConfig,
  clock: Clock = systemClock,
): Promise<AppliedConfig> {
  const next = checkWanted(wanted);
  const oldText = (await host.readFile(CONF_PATH))?.toString();
  const quorum = await readQuorum(host, { timeoutMs: COMMAND_TIMEOUT_MS });
  const isRunning = quorum.state === "Running";
  const isWritten = oldText === wanted.conf;
  // Corosync looks for its node when it starts, and when it loads a configuration.
  if (!isRunning || !isWritten) await checkHostName(host, next.named, wanted.nodeId, COMMAND_TIMEOUT_MS);
  const keyDiffers = await differs(host, wanted.authkey);
  if (isWritten && !keyDiffers) {
    if (quorum.state === "Stopped") return { outcome: "Written", version: next.configVersion };
    if (isRunning && (await loaded(host, next.configVersion, wanted.nodeId)) === undefined)
      return { outcome: "Unchanged", version: next.configVersion };
  }
  const present: PresentConf = isWritten ? { kind: "Own", summary: next } : judgePresentConf(oldText);
  const old = continued(present, next, wanted, keyDiffers, quorum);
  const restart = isRunning && needsRestart(oldText, wanted.conf, quorum.quorate) ? wanted.restart : undefined;
  if (restart === undefined) checkPermit(wanted.permit ?? "Quorate", quorum, oldText);
  if (keyDiffers && quorum.state !== "Stopped") throw keyInUse();
  if (!isWritten) checkSuccession(next, old);
  // The members use the key that this host has. With another key, the host would be alone after the next start of
  // corosync.
  if (keyDiffers && present.kind === "Own" && (await host.readFile(AUTHKEY_PATH)) !== undefined) throw keyOfMember();

  if (present.kind === "Foreign") {
    if (isRunning) await requireLoadedConf(host, oldText ?? "", COMMAND_TIMEOUT_MS);
    await keepForeignFile(host, CONF_PATH);
    if (old !== undefined) await keepForeignUsers(host, oldText ?? "");
  }
  if (wanted.authkey !== undefined && keyDiffers) {
    await keepForeignFile(host, AUTHKEY_PATH);
    await host.writeFileAtomic(AUTHKEY_PATH, wanted.authkey, { mode: 0o400 });
  }
  const write = () => host.writeFileAtomic(CONF_PATH, wanted.conf, { mode: 0o644, backup: BACKUP_PATH });
  if (restart !== undefined) {
    await restart(write);
    return { outcome: "Restarted", version: next.configVersion };
  }
  if (!isWritten) await write();
  if (!isRunning) return { outcome: "Written", version: next.configVersion };
  try {
    await load(host, next.configVersion, wanted.nodeId, clock);
  } catch (error) {
    throw await restored(host, error, next, isWritten ? await backup(host, next) : oldText, wanted.nodeId, clock);
  }
  return { outcome: "Loaded", version: next.configVersion };
}

/** The host has a corosync.conf of a cluster that Quorate does not know. */
export async function hasForeignConf(host: Host): Promise<boolean> {
  return judgePresentConf((await host.readFile(CONF_PATH))?.toString()).kind === "Foreign";
}

function checkWanted(wanted: WantedConfig): ConfSummary {
  const next = summarizeConf(wanted.conf);
  requireAllowedConf(wanted.conf);
  if (next.configVersion !== wanted.version) {
    throw new QuorateError(
      "ConfigInvalid",
      `corosync.conf is not written: it has config_version ${next.configVersion}, expected was ${wanted.version}`,
    );
  }
  if (!next.nodeIds.includes(wanted.nodeId)) {
    throw new QuorateError(
      "ConfigInvalid",
      `corosync.conf is not written: node id ${wanted.nodeId}, this host, is not in its nodelist (${next.nodeIds.join(", ")})`,
    );
  }
  const size = wanted.authkey?.length;
  if (size !== undefined && (size < 128 || size > 4096)) {
    throw new QuorateError(
      "ConfigInvalid",
      `the authentication key has ${size} bytes, corosync takes 128 to 4096; nothing is written`,
    );
  }
  return next;
}

function checkPermit(permit: WritePermit, quorum: Quorum, conf: string | undefined): void {
  if (quorum.state === "NotInstalled")
    throw new QuorateError("CorosyncNotInstalled", `${quorum.message}; corosync 3.1 or later is needed`);
  if (permit === "Override" || permit === "OldKey") return;
  if (quorum.state === "Running" && (quorum.quorate || isMajorityOf(conf, quorum.members))) return;
  if (quorum.state === "Stopped" && (conf === undefined || permit === "Stopped")) return;
  const why = quorum.state === "Running" ? "it is not quorate" : `corosync is ${quorum.state} (${quorum.message})`;
  throw new QuorateError(
    "NodeNotQuorate",
    `corosync.conf is not changed on this node: ${why}. It is changed once the node is quorate; if a majority is permanently lost, set the Cluster's spec.quorumOverride`,
  );
}

/**
 * Whether the members have the majority of the votes in this configuration. Corosync may still deny them quorum while a
 * vote changes: some already expect it, and its host does not give it yet. That ends only when all have loaded the
 * change.
 */
function isMajorityOf(conf: string | undefined, members: readonly { readonly nodeId: number }[]): boolean {
  const present = judgePresentConf(conf);
  if (conf === undefined || present.kind !== "Own" || present.summary === undefined) return false;
  const { nodes, qdevice } = describeConf(readConf(conf));
  const votesOf = (some: typeof nodes) => some.reduce((sum, { votes }) => sum + votes, 0);
  const here = nodes.filter(({ nodeId }) => members.some((member) => member.nodeId === nodeId));
  return 2 * votesOf(here) > votesOf(nodes) + (qdevice?.votes ?? 0);
}

type Continued = Pick<ConfSummary, "clusterName" | "configVersion">;

/**
 * The configuration that the next one continues. Undefined: there is none, it is damaged, or it was given up.
 * @throws QuorateError OtherCluster, for a configuration of others
 */
function continued(
  present: PresentConf,
  next: ConfSummary,
  { authkey, replacesForeign = false }: WantedConfig,
  keyDiffers: boolean,
  quorum: Quorum,
): Continued | undefined {
  if (present.kind === "None") return undefined;
  if (present.kind === "Own") return present.summary;
  const { clusterName, configVersion, says } = present;
  // Nobody has the key of a cluster by chance.
  if (clusterName === next.clusterName && authkey !== undefined && !keyDiffers) return { clusterName, configVersion };
  if (replacesForeign && quorum.state === "Stopped") return undefined;
  const todo = replacesForeign
    ? "its corosync still runs: stop it with systemctl disable --now corosync"
    : "if that cluster is in use, leave this host out, or take the cluster over with kubectl quorate import; if it is not needed, run systemctl disable --now corosync on this host, and then kubectl quorate adopt --host NODE";
  throw new QuorateError(
    "OtherCluster",
    `this host has a corosync.conf that Quorate did not write (${says}), and neither it nor its key is changed; ${todo}`,
  );
}

function checkSuccession(next: ConfSummary, old: Continued | undefined): void {
  if (old === undefined) return;
  if (old.clusterName !== next.clusterName) {
    throw new QuorateError(
      "OtherCluster",
      `this host belongs to the corosync cluster "${old.clusterName}" and is wanted in "${next.clusterName}"; detach it from the first one (ClusterNode spec.detach)`,
    );
  }
  if (next.configVersion <= old.configVersion) {
    throw new QuorateError(
      "ConfigVersionNotNewer",
      `corosync.conf on this host has config_version ${old.configVersion} and other content; ${next.configVersion} is not newer and is not written. The next change of the cluster replaces it`,
    );
  }
}

async function differs(host: Host, authkey: Uint8Array | undefined): Promise<boolean> {
  if (authkey === undefined) return false;
  const present = await host.readFile(AUTHKEY_PATH);
  return present === undefined || !present.equals(authkey);
}

function keyInUse(): QuorateError {
  return new QuorateError(
    "AuthKeyInUse",
    "the authentication key on this host differs from the cluster's and corosync runs with it; stop corosync here (detach the node) before it is replaced",
  );
}

function keyOfMember(): QuorateError {
  return new QuorateError(
    "AuthKeyInUse",
    "this host was a member with another authentication key than the one that is kept for the cluster, and keeps its own; put the members' key back (docs/how-to/disaster-recovery.md), or, if this host is the one that is wrong, remove /etc/corosync/authkey here",
  );
}

async function load(host: Host, version: number, nodeId: number, clock: Clock): Promise<void> {
  // The exit code only says that the text could be parsed, not that corosync now runs with it.
  await host.run("corosync-cfgtool", ["-R"], { timeoutMs: COMMAND_TIMEOUT_MS });
  const until = clock.elapsedMs() + VERIFY_LIMIT_MS;
  for (;;) {
    const missing = await loaded(host, version, nodeId);
    if (missing === undefined) return;
    if (clock.elapsedMs() > until) throw new QuorateError("ConfigNotLoaded", missing);
    await clock.sleep(100);
  }
}

/** Undefined when corosync runs this version with this node in it. Else the problem. */
async function loaded(host: Host, version: number, nodeId: number): Promise<string | undefined> {
  const map = parseCmap((await host.run("corosync-cmapctl", [], { timeoutMs: COMMAND_TIMEOUT_MS })).stdout);
  // A configuration of others may have none.
  const running = cmapNumber(map, "totem.config_version") ?? 0;
  if (running !== version) return `corosync runs config_version ${running}`;
  const own = cmapNumber(map, "runtime.votequorum.this_node_id");
  if (own !== nodeId) return `corosync runs as node id ${own ?? "none"}, not ${nodeId}`;
  if (!cmapNodeIds(map).includes(nodeId)) return `node id ${nodeId} is not in the loaded nodelist`;
  return undefined;
}

/** The previous configuration, if an earlier call wrote the new one but could not load it. */
async function backup(host: Host, next: ConfSummary): Promise<string | undefined> {
  const text = (await host.readFile(BACKUP_PATH))?.toString();
  try {
    return text !== undefined && summarizeConf(text).configVersion < next.configVersion ? text : undefined;
  } catch {
    return undefined;
  }
}

/** Restores the previous configuration on the disk and in corosync. Returns an error that describes the result. */
async function restored(
  host: Host,
  cause: unknown,
  next: ConfSummary,
  oldText: string | undefined,
  nodeId: number,
  clock: Clock,
): Promise<QuorateError> {
  const { class: errorClass, message } = classify(cause);
  const failed = (now: string) =>
    new QuorateError(
      { class: errorClass === "bug" ? "bug" : "environment", reason: "ConfigNotLoaded" },
      `corosync did not take config_version ${next.configVersion}: ${message}. ${now}`,
      { cause },
    );
  if (oldText === undefined)
    return failed(`The file stays, because there is no earlier one; check corosync's log on this host`);
  try {
    await host.writeFileAtomic(CONF_PATH, oldText, { mode: 0o644 });
  } catch (error) {
    return failed(`The file before it could not be put back: ${classify(error).message}. It is in ${BACKUP_PATH}`);
  }
  try {
    const { configVersion = 0 } = describeConf(readConf(oldText));
    await load(host, configVersion, nodeId, clock);
    return failed(`config_version ${configVersion} was put back and runs`);
  } catch (error) {
    return failed(
      `The file before it was put back but does not run: ${classify(error).message}; check corosync's log on this host`,
    );
  }
}
