import { cpus, networkInterfaces, totalmem } from "node:os";
import {
  type ClusterNodeStatus,
  type ConfigLoad,
  conditionOf,
  type Finding,
  type Precheck,
  type StorageReport,
} from "../../../crds/index.ts";
import type { KeyStatus } from "../../cluster/membership/index.ts";
import type { QDeviceState } from "../../cluster/qdevice/index.ts";
import { TRIAL_REMEDY } from "../../storage/drivers/index.ts";
import { inactiveAddresses } from "./inactive-addresses.ts";
import { type LinkFacts, linkStatus, linksHealthy, linksUp } from "./node-links.ts";

type StorageFacts = StorageReport & {
  readonly problem?: string | undefined;
  readonly trialProblem?: string | undefined;
  readonly isShared?: true;
};

/** What the agent knows of its host at one moment. */
export interface NodeFacts extends LinkFacts {
  readonly storages?: readonly StorageFacts[] | undefined;
  readonly release: string;
  readonly mode: "DaemonSet" | "SystemdUnit";
  readonly bootId: string;
  readonly lastLoad: ConfigLoad | undefined;
  readonly newerConf: string | undefined;
  readonly isCleanupPending: boolean;
  readonly key: KeyStatus;
  readonly addresses: readonly { interface: string; address: string }[];
  readonly linkNetworks?: readonly string[];
  readonly lrm: {
    readonly mode: NonNullable<ClusterNodeStatus["lrm"]>["mode"];
    readonly epoch: number | undefined;
    readonly activeGuests: number;
  };
  readonly watchdog:
    | {
        readonly device: string;
        readonly identity?: string;
        /** The watchdog's actual timeout. Absent until the keeper has opened the device. */
        readonly timeoutSeconds?: number;
        /** Whether the watchdog may be armed. The keeper reports false only if it is certainly closed. */
        readonly armed: boolean;
        /** The watchdog should have reset the host during this boot, but did not. */
        readonly outlived?: boolean;
        readonly message?: string;
      }
    /** The watchdog's state is undefined while the keeper does not respond. */
    | undefined;
  /** Why the keeper could not be installed. The node's status shows this only while no keeper responds. */
  readonly keeperProblem?: string | undefined;
  /** Why the watchdog cannot be armed: its device is missing, in use or unsuitable, or the keeper stays unreachable. */
  readonly armingProblem?: string | undefined;
  /** The longest timeout that the watchdog has or is about to get. 0 if it is closed; undefined if unknown. */
  readonly longestWatchdogTimeoutSeconds: number | undefined;
  readonly transfer: { readonly address: string; readonly port: number } | undefined;
  readonly capacity: { readonly cpu: number; readonly memoryBytes: number };
  readonly usage: ClusterNodeStatus["usage"];
  /** The host's support for virtual machines. Undefined until the agent has probed QEMU. */
  readonly machines?: ClusterNodeStatus["machines"];
  /** Null: the host has no LXC. Undefined: not known yet. */
  readonly containers?: ClusterNodeStatus["containers"] | null;
  /** Whether QEMU processes are fully sandboxed, or why not. Undefined until this agent has started one. */
  readonly confinement?: { readonly problem?: string } | undefined;
  /** The expiry status of the agent's client certificate. Undefined if it uses none. */
  readonly clientCertificate?: { readonly reason: string; readonly message: string } | undefined;
  /** The results of this agent's operations on other hosts' fence devices. */
  readonly fencing?: Pick<ClusterNodeStatus, "fenceAnswers" | "fenceDeviceChecks">;
  /** The state of the corosync-qdevice service. Undefined while the Cluster has no QDevice. */
  readonly qdevice?: QDeviceState | undefined;
  /** The results of the checks that the host must pass to join corosync. Undefined unless it is about to join. */
  readonly prechecks?: readonly Precheck[] | undefined;
  /** The corosync.conf, guests and disks already on this host. Reported until a Cluster has adopted the host. */
  readonly found?: ClusterNodeStatus["found"];
  /** The processes, state files and disks on this host that belong to Guests not yet bound to a node. */
  readonly sought?: ClusterNodeStatus["sought"];
}

/**
 * The host's IP addresses with prefix length, except loopback and link-local. The agent uses the host's network.
 * An interface's addresses keep the kernel's order, in which a primary IPv4 address precedes its secondary ones.
 */
export function hostAddresses(): { interface: string; address: string }[] {
  return Object.entries(networkInterfaces())
    .flatMap(([name, list]) => (list ?? []).map((entry) => ({ name, entry })))
    .filter(
      ({ entry }) =>
        // Exclude loopback addresses, not all of `lo`: in a routed network, the host's real address may be on `lo`.
        !entry.address.startsWith("127.") &&
        entry.address !== "::1" &&
        entry.cidr !== null &&
        !entry.address.startsWith("fe80:") &&
        !entry.address.startsWith("169.254."),
    )
    .map(({ name, entry }) => ({ interface: name, address: entry.cidr ?? entry.address }))
    .sort((a, b) => a.interface.localeCompare(b.interface));
}

export function hostCapacity(): { cpu: number; memoryBytes: number } {
  return { cpu: cpus().length, memoryBytes: totalmem() };
}

/** Builds all fields of ClusterNode.status that the agent owns. `wall` is the current time in RFC 3339. */
export function nodeStatus(
  facts: NodeFacts,
  before: ClusterNodeStatus | undefined,
  generation: number,
  wall: string,
): ClusterNodeStatus {
  const { corosync, addresses, capacity, usage, found, sought, lrm, fencing, prechecks } = facts;
  const up = linksUp(facts);
  const inactive = inactiveAddresses(addresses, before, facts.linkNetworks ?? []);
  const machines = facts.machines ?? before?.machines;
  const containers = facts.containers === undefined ? before?.containers : facts.containers;
  const findings = [
    linksHealthy(facts),
    watchdogArmed(facts),
    ...(facts.clientCertificate === undefined ? [] : [certificateCondition(facts.clientCertificate)]),
    ...(facts.confinement === undefined ? [] : [guestsConfined(facts.confinement)]),
    ...(machines === undefined ? [] : [accelerated(machines)]),
    ...(facts.storages?.length ? [storagesAvailable(facts.storages)] : []),
  ];
  // A restarted agent learns whether QEMU is sandboxed only at a machine's start. Until then, keep the old condition.
  const kept = facts.confinement === undefined ? before?.conditions?.filter(({ type }) => type === CONFINED) : [];
  return {
    addresses: [...addresses],
    ...(inactive.length > 0 && { inactiveAddresses: inactive }),
    capacity,
    ...(machines === undefined ? {} : { machines }),
    ...(containers && { containers }),
    ...(usage === undefined ? {} : { usage }),
    ...(found === undefined ? {} : { found }),
    ...(sought === undefined ? {} : { sought }),
    ...fencing,
    ...(prechecks === undefined ? {} : { prechecks: [...prechecks] }),
    linkStatus: linkStatus(corosync),
    ...(up === undefined ? {} : { linksUp: up }),
    lrm: {
      ...(lrm.mode === undefined ? {} : { mode: lrm.mode }),
      activeGuests: lrm.activeGuests,
      ...(lrm.epoch === undefined ? {} : { epoch: lrm.epoch }),
    },
    corosync: corosyncStatus(facts, before),
    agent: agentStatus(facts, before, wall),
    watchdog: watchdogStatus(facts, before),
    conditions: [
      ...findings.map((finding) => conditionOf(finding, before?.conditions, generation, wall)),
      ...(kept ?? []),
    ],
  };
}

const CONFINED = "GuestsConfined";

function corosyncStatus(
  { corosync, lastLoad, newerConf, isCleanupPending, qdevice, key }: NodeFacts,
  before: ClusterNodeStatus | undefined,
): NonNullable<ClusterNodeStatus["corosync"]> {
  const { quorum, running, version } = corosync ?? {};
  // While corosync does not respond, report its last known token and consensus timeouts, which may still apply.
  const token = running?.tokenMilliseconds ?? before?.corosync?.tokenMilliseconds;
  const flags =
    quorum?.state === "Running" ? quorum.members.find(({ nodeId }) => nodeId === quorum.nodeId)?.qdevice : undefined;
  const consensus = running?.consensusMilliseconds ?? before?.corosync?.consensusMilliseconds;
  return {
    ...(version === undefined ? {} : { version }),
    running: quorum?.state === "Running",
    ...(running?.configVersion === undefined ? {} : { configVersion: running.configVersion }),
    ...(token === undefined ? {} : { tokenMilliseconds: token }),
    ...(consensus === undefined ? {} : { consensusMilliseconds: consensus }),
    ...(quorum?.state === "Running"
      ? { quorate: quorum.quorate, ringId: quorum.ringId, members: quorum.members.map((m) => m.nodeId) }
      : { quorate: false }),
    ...(flags === undefined ? {} : { qdeviceFlags: flags }),
    ...(qdevice === undefined ? {} : { qdeviceService: qdevice.service }),
    ...(qdevice?.message === undefined ? {} : { qdeviceMessage: qdevice.message }),
    ...(lastLoad === undefined ? {} : { lastLoad }),
    ...(newerConf === undefined ? {} : { newerConf }),
    ...(isCleanupPending && { cleanupPending: true }),
    ...key,
  };
}

function agentStatus(
  { release, mode, bootId, transfer }: NodeFacts,
  before: ClusterNodeStatus | undefined,
  wall: string,
): NonNullable<ClusterNodeStatus["agent"]> {
  const known = before?.agent;
  const isSame = known?.bootId === bootId && known.version === release;
  return {
    version: release,
    // An agent of 0.3.0 moves no volume until all agents report this.
    movesVolumes: true,
    mode,
    bootId,
    lastSeenTime: (isSame ? known.lastSeenTime : undefined) ?? wall,
    ...(transfer === undefined ? {} : { transferEndpoint: transfer }),
  };
}

const NO_ANSWER = "the keeper of this host does not answer; it is (re)started by systemd as quorate-keeper";

function watchdogStatus(
  { watchdog, keeperProblem, longestWatchdogTimeoutSeconds }: NodeFacts,
  before: ClusterNodeStatus | undefined,
): NonNullable<ClusterNodeStatus["watchdog"]> {
  // Report the last known timeout unless the watchdog is known to be disarmed: the CRM must wait that long to fence.
  const timeoutSeconds =
    watchdog?.timeoutSeconds ?? (watchdog?.armed === false ? undefined : before?.watchdog?.timeoutSeconds);
  const longest =
    longestWatchdogTimeoutSeconds === undefined
      ? before?.watchdog?.longestTimeoutSeconds
      : Math.max(longestWatchdogTimeoutSeconds, timeoutSeconds ?? 0);
  // While the keeper is down, report the last known watchdog driver: it affects how long the CRM waits to fence.
  const identity = (watchdog ?? before?.watchdog)?.identity;
  const times = {
    ...(identity === undefined ? {} : { identity }),
    ...(timeoutSeconds === undefined ? {} : { timeoutSeconds }),
    ...(longest === undefined ? {} : { longestTimeoutSeconds: longest }),
  };
  if (watchdog === undefined)
    return {
      ...times,
      armed: false,
      summary: "no keeper",
      message: (keeperProblem ?? NO_ANSWER).slice(0, 1000),
    };
  const armed = isArmed(watchdog);
  return {
    ...times,
    device: watchdog.device,
    armed,
    summary: armed ? `${watchdog.timeoutSeconds}s armed` : watchdog.outlived === true ? "did not fire" : "not armed",
    ...(watchdog.message === undefined ? {} : { message: watchdog.message.slice(0, 1000) }),
  };
}

function isArmed(watchdog: NodeFacts["watchdog"]): boolean {
  return watchdog?.armed === true && watchdog.timeoutSeconds !== undefined && watchdog.outlived !== true;
}

function watchdogArmed({ watchdog, armingProblem }: NodeFacts): Finding {
  const type = "WatchdogArmed";
  if (isArmed(watchdog)) {
    const message = watchdog?.message ?? "the host resets when it has lost both quorum and its Lease";
    return { type, status: "True", reason: "Armed", message: message.slice(0, 1000) };
  }
  const message = watchdog?.message ?? armingProblem ?? "armed as soon as a guest under HA is to run here";
  return { type, status: "False", reason: whyNotArmed(watchdog, armingProblem !== undefined), message };
}

function whyNotArmed(watchdog: NodeFacts["watchdog"], cannotBeArmed: boolean): string {
  if (watchdog?.outlived === true) return "WatchdogDidNotFire";
  if (cannotBeArmed) return "WatchdogUnavailable";
  return watchdog === undefined ? "NoKeeper" : "NotArmed";
}

function certificateCondition({ reason, message }: NonNullable<NodeFacts["clientCertificate"]>): Finding {
  return { type: "SignInLasts", status: reason === "Valid" ? "True" : "False", reason, message };
}

function guestsConfined({ problem }: NonNullable<NodeFacts["confinement"]>): Finding {
  if (problem !== undefined) return { type: CONFINED, status: "False", reason: "PartlyConfined", message: problem };
  const message = "machines run as their own users, and see and write only their own files of the host";
  return { type: CONFINED, status: "True", reason: "Confined", message };
}

function storagesAvailable(storages: readonly StorageFacts[]): Finding {
  const type = "StoragesAvailable";
  const failed = storages.filter(({ state }) => state !== "Available");
  if (failed[0] === undefined) {
    const problems = storages.flatMap(({ name, trialProblem }) =>
      trialProblem === undefined ? [] : `storage "${name}" ${trialProblem}`,
    );
    if (problems.length === 0) return { type, status: "True", reason: "Available", message: "all storages work" };
    const message = `${problems.join("; ").slice(0, 800)}. ${TRIAL_REMEDY}`;
    return { type, status: "False", reason: "StorageTrialFailed", message };
  }
  const which = failed.map(({ name, state }) => `storage "${name}" is ${state.toLowerCase()}`).join(", ");
  const general = "Repair the pool, free space in it, or raise the quota. If it is suspended, reboot the host";
  const remedies = [...new Set(failed.map(({ problem }) => problem ?? general))].join(". ").slice(0, 800);
  const effect = failed.every(({ isShared }) => isShared) ? "" : "; its guests under HA fail over to their copies";
  const message = `${which}${effect}. ${remedies}`;
  return { type, status: "False", reason: `Storage${failed[0].state}`, message };
}

function accelerated({ accelerator, architecture }: NonNullable<NodeFacts["machines"]>): Finding {
  const type = "Accelerated";
  if (accelerator === "KVM") return { type, status: "True", reason: "KVM", message: "machines run with KVM" };
  if (accelerator === undefined) {
    const message = "the host has no QEMU that works, and gets no machines; install qemu-system-x86 or qemu-kvm";
    return { type, status: "False", reason: "NoEmulator", message };
  }
  const remedy =
    architecture === "x86_64"
      ? "turn virtualization on in the host's firmware, load the kvm module, and do not force TCG in /etc/quorate/agent.json"
      : `machines are x86-64, and this host is ${architecture}`;
  return {
    type,
    status: "False",
    reason: "Emulated",
    message: `machines are emulated, which is many times slower; ${remedy}`,
  };
}
