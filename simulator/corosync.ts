/**
 * Simulates each host's corosync membership. As in reality, a host reports a change only after a delay:
 * - a lost member: after corosync's timeouts;
 * - a new member: after one second;
 * - after the host was frozen: after the consensus timeout if its token has expired, otherwise as for a lost member.
 */
import { deriveTimings, effectiveToken } from "../controllers/ha/step/index.ts";
import type { CorosyncConfig } from "../controllers/membership/index.ts";
import type { Network } from "./network.ts";
import type { VirtualTime } from "./virtual-time.ts";

const JOIN_MILLISECONDS = 1000;
/** How often corosync re-forms its membership while a non-member reaches only some members. In reality, 5 to 30 s. */
const DISTURBED_MILLISECONDS = 7000;

/** A configuration that a corosync runs with. */
export interface Loaded {
  readonly version: number;
  readonly config: CorosyncConfig;
}

export interface Membership {
  readonly quorate: boolean;
  /** The members' host names, sorted. */
  readonly members: readonly string[];
  readonly ringId: string;
  readonly qdeviceVotes: number;
}

/** How often hosts ping each other. */
const PING_MILLISECONDS = 300;

/**
 * A counter of corosync pings from one host to another. `before` is the total up to the link's last outage. `since` is
 * the virtual time at which the link came up, or undefined while it is down.
 */
interface Pings {
  readonly before: number;
  readonly since: number | undefined;
}

interface Daemon {
  loaded: Loaded | undefined;
  frozen: boolean;
  frozenAt: number;
  membership: Membership;
}

export class Corosync {
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #daemons = new Map<string, Daemon>();
  readonly #onChange: (host: string) => void;
  /** Counts the corosync pings that reached each host, answered or not. Keyed by `<sending host> <receiving host>`. */
  readonly #received = new Map<string, Pings>();
  /** The pings that were answered, keyed by `from to`. */
  readonly #answered = new Map<string, Pings>();
  /** The hosts whose keeper announces, through a corosync process group, that no agent has been active since boot. */
  readonly vacant = new Set<string>();
  /** By host: the last configuration version that it loaded, even if it is off. */
  readonly versions = new Map<string, number>();
  #rings = 0;
  #isDisturbing = false;

  /** @param onChange called when a host's corosync membership changes */
  constructor(time: VirtualTime, network: Network, onChange: (host: string) => void) {
    this.#time = time;
    this.#network = network;
    this.#onChange = onChange;
  }

  membership(host: string): Membership {
    return this.#daemons.get(host)?.membership ?? NONE;
  }

  /** How many corosync pings from `host` were answered by `other` since both daemons started. */
  answered(host: string, other: string): number {
    return this.#count(this.#answered.get(`${host} ${other}`));
  }

  /** How many corosync pings `host` has received from `other` since both daemons started. */
  heard(host: string, other: string): number {
    return this.#count(this.#received.get(`${other} ${host}`));
  }

  #count({ before, since }: Pings = NO_PINGS): number {
    return before + (since === undefined ? 0 : 1 + Math.floor((this.#time.now - since) / PING_MILLISECONDS));
  }

  /** The configuration of the host's corosync. Undefined if it is not running. */
  loaded(host: string): Loaded | undefined {
    return this.#daemons.get(host)?.loaded;
  }

  /** Starts or reloads the host's corosync with a configuration. Undefined stops it. */
  load(host: string, loaded: Loaded | undefined): void {
    const daemon = this.#daemon(host);
    if (daemon.loaded === undefined || loaded === undefined) daemon.membership = NONE;
    daemon.loaded = loaded;
    if (loaded !== undefined) {
      this.versions.set(host, loaded.version);
    }
    this.settle();
    if (loaded !== undefined && daemon.membership !== NONE) this.#form(host);
  }

  setFrozen(host: string, frozen: boolean): void {
    const daemon = this.#daemon(host);
    if (frozen === daemon.frozen) return;
    daemon.frozen = frozen;
    if (frozen) daemon.frozenAt = this.#time.now;
    else if (daemon.loaded !== undefined && this.#time.now - daemon.frozenAt > tokenOf(daemon.loaded))
      this.#time.after(consensusOf(daemon.loaded), () => this.#form(host, true));
    this.settle();
  }

  /** Schedules a new membership for each host whose reachable peers have changed. Call it after a network change. */
  settle(): void {
    this.#ping();
    if (this.#network.isUneven && !this.#isDisturbing) {
      this.#isDisturbing = true;
      this.#time.after(DISTURBED_MILLISECONDS, () => this.#disturb());
    }
    for (const [name, { loaded, frozen, membership }] of this.#daemons) {
      if (loaded === undefined || frozen) continue;
      const reached = this.#reached(name);
      const lost = membership.members.some((other) => !reached.includes(other));
      const isSame = !lost && reached.length === membership.members.length;
      if (isSame && !this.#awaitsVote(loaded, membership)) continue;
      const delay = lost || isSame ? membershipChangeOf(loaded) : JOIN_MILLISECONDS;
      this.#time.after(delay, () => this.#form(name));
    }
  }

  #ping(): void {
    const hosts = [...this.#daemons.keys()];
    for (const from of hosts)
      for (const to of hosts) {
        if (from === to) continue;
        const isThere = this.#answers(from) && this.#answers(to) && this.#sharesLink(from, to);
        this.#note(this.#received, `${from} ${to}`, isThere && this.#network.carries(from, to));
        this.#note(this.#answered, `${from} ${to}`, isThere && this.#network.reaches(from, to));
      }
  }

  #note(pings: Map<string, Pings>, way: string, isWhole: boolean): void {
    const known = pings.get(way);
    if (isWhole === (known?.since !== undefined)) return;
    pings.set(way, { before: this.#count(known), since: isWhole ? this.#time.now : undefined });
  }

  #answers(host: string): boolean {
    const daemon = this.#daemons.get(host);
    return daemon?.loaded !== undefined && !daemon.frozen;
  }

  /** The corosync memberships that will form, excluding those that a partly connected host keeps disrupting. */
  rings(): { readonly members: readonly string[] }[] {
    const rings = new Map<string, { members: readonly string[] }>();
    for (const name of this.#running()) {
      const members = this.#reached(name);
      if (!this.#isDisturbed(members)) rings.set(members.join(), { members });
    }
    return [...rings.values()];
  }

  /** Whether the hosts in `witnesses` have a majority, counting the QDevice if it votes for their partition, `ring`. */
  isMajority(witnesses: readonly string[], ring: readonly string[]): boolean {
    const loaded = this.#daemons.get(ring[0] ?? "")?.loaded;
    if (loaded === undefined) return false;
    const device = witnesses.length > 0 && this.#qdeviceFavours(ring) ? (loaded.config.qdevice?.votes ?? 0) : 0;
    return (votesOf(loaded, witnesses) + device) * 2 > totalVotes(loaded);
  }

  #daemon(host: string): Daemon {
    return this.#daemons.getOrInsert(host, { loaded: undefined, frozen: false, frozenAt: 0, membership: NONE });
  }

  #running(): string[] {
    return [...this.#daemons].filter(([, { loaded, frozen }]) => loaded !== undefined && !frozen).map(([name]) => name);
  }

  /** Forms a host's ring. @param force assigns a new ring id even to the same members, as after a lost token */
  #form(name: string, force = false): void {
    const { loaded, frozen, membership } = this.#daemon(name);
    if (loaded === undefined || frozen) return;
    const members = this.#reached(name);
    // The members may have loaded different files. Each casts the votes that its own gives it, of the highest total.
    const own = members.map((other) => [other, this.loaded(other) ?? loaded] as const);
    const votes = own.reduce((sum, [other, file]) => sum + votesOf(file, [other]), 0);
    const qdeviceVotes = this.#qdeviceFavours(members) ? (loaded.config.qdevice?.votes ?? 0) : 0;
    const expected = loaded.config.expectedVotes ?? Math.max(...own.map(([, file]) => totalVotes(file)));
    const quorate = (votes + qdeviceVotes) * 2 > expected;
    const { ringId } = membership;
    const isFormed = members.every((other) => {
      const known = this.membership(other);
      const same = known.ringId === ringId && known.quorate === quorate && known.qdeviceVotes === qdeviceVotes;
      return same && known.members.join() === members.join();
    });
    if (isFormed && !force) return;
    // All members get the new membership and ring ID at the same instant.
    const formed = { quorate, members, ringId: this.#nextRing(), qdeviceVotes };
    for (const other of members) this.#daemon(other).membership = formed;
    for (const other of members) this.#onChange(other);
    if (qdeviceVotes > 0) this.#withdrawVote(members);
  }

  #nextRing(): string {
    this.#rings += 1;
    return `1.${this.#rings.toString(16)}`;
  }

  /** Whether this corosync partition is due to get the QDevice's vote, but has not received it yet. */
  #awaitsVote({ config }: Loaded, { members, qdeviceVotes }: Membership): boolean {
    return config.qdevice !== undefined && members.length > 0 && qdeviceVotes === 0 && this.#qdeviceFavours(members);
  }

  /** Withdraws the QDevice's vote from all hosts outside the corosync partition `favoured`. */
  #withdrawVote(favoured: readonly string[]): void {
    for (const [name, { membership }] of this.#daemons)
      if (membership.qdeviceVotes > 0 && !favoured.includes(name)) this.#form(name);
  }

  /**
   * The members of a host's corosync ring: hosts that all reach each other, and list each other in corosync.conf. If a
   * host reaches two hosts that cannot reach each other, it joins the one whose name sorts first.
   */
  #reached(name: string): string[] {
    const running = this.#running().sort();
    const isUniform = !this.#network.isUneven && this.#network.addresses.size === 0;
    if (isUniform && running.every((other) => this.#knows(name, other)))
      return this.#network.isCut(name) ? [name] : running.filter((other) => !this.#network.isCut(other));
    const rings: string[][] = [];
    for (const host of running) {
      const ring = rings.find((members) => members.every((other) => this.#canCommunicate(host, other)));
      if (ring) ring.push(host);
      else rings.push([host]);
    }
    return rings.find((members) => members.includes(name)) ?? [name];
  }

  #canCommunicate(one: string, other: string): boolean {
    return (
      this.#network.reaches(one, other) &&
      this.#knows(one, other) &&
      this.#knows(other, one) &&
      this.#sharesLink(one, other)
    );
  }

  #sharesLink(one: string, other: string): boolean {
    if (this.#network.addresses.size === 0) return true;
    return this.loaded(one)?.config.links.some(({ number }) => this.isAddressed(number, [one, other])) === true;
  }

  /** Whether each of these hosts has the present addresses of all of them on a link. */
  isAddressed(link: number, hosts: readonly string[]): boolean {
    const { addresses } = this.#network;
    const lists = (host: string, name: string) =>
      this.loaded(host)
        ?.config.nodes.find((node) => node.name === name)
        ?.addresses.some((each) => each.link === link && each.address === (addresses.get(name) ?? each.address));
    return addresses.size === 0 || hosts.every((host) => hosts.every((name) => lists(host, name)));
  }

  #knows(one: string, other: string): boolean {
    return this.#daemons.get(one)?.loaded?.config.nodes.some(({ name }) => name === other) === true;
  }

  /** Whether a host outside the ring reaches one of its members, and so keeps trying to join. */
  #isDisturbed(ring: readonly string[]): boolean {
    return this.#running().some(
      (name) => !ring.includes(name) && ring.some((member) => this.#canCommunicate(name, member)),
    );
  }

  /** Simulates failed joins: a corosync ring gets a new ID if an outside host reaches only some of its members. */
  #disturb(): void {
    this.#isDisturbing = this.#network.isUneven;
    if (!this.#isDisturbing) return;
    for (const membership of new Set([...this.#daemons.values()].map((host) => host.membership))) {
      const { members, ringId } = membership;
      const isWhole = members.every((name) => this.membership(name).ringId === ringId);
      if (!isWhole || members.length === 0 || !this.#isDisturbed(members)) continue;
      const renewed = { ...membership, ringId: this.#nextRing() };
      for (const name of members) this.#daemon(name).membership = renewed;
      for (const name of members) this.#onChange(name);
    }
    this.#time.after(DISTURBED_MILLISECONDS, () => this.#disturb());
  }

  /** Whether the QDevice (ffsplit) votes for this partition: the largest that reaches it, with ties broken by name. */
  #qdeviceFavours(members: readonly string[]): boolean {
    const partitions = new Map<string, string[]>();
    for (const name of this.#running()) {
      if (this.#network.isCut(name)) continue;
      const ring = this.#reached(name);
      partitions.set(ring.join(), ring);
    }
    const [best] = [...partitions.values()].sort(
      (a, b) => b.length - a.length || ((a[0] ?? "") < (b[0] ?? "") ? -1 : 1),
    );
    return best?.join() === members.join();
  }
}

const NO_PINGS: Pings = { before: 0, since: undefined };

const NONE: Membership = { quorate: false, members: [], ringId: "", qdeviceVotes: 0 };

export function tokenOf({ config }: Loaded): number {
  const { nodes, tokenMilliseconds, tokenCoefficientMilliseconds: coefficientMilliseconds } = config;
  return effectiveToken({ nodes: nodes.length, tokenMilliseconds, coefficientMilliseconds });
}

export function consensusOf(loaded: Loaded): number {
  return Math.round(1.2 * tokenOf(loaded));
}

/** The time in which corosync notices a lost member, with this configuration. */
function membershipChangeOf(loaded: Loaded): number {
  const { nodes, tokenMilliseconds, tokenCoefficientMilliseconds, qdevice } = loaded.config;
  // `deriveTimings` requires a watchdog timeout, but the time to detect a lost member does not depend on it.
  const derived = deriveTimings({
    nodes: nodes.length,
    tokenMilliseconds,
    tokenCoefficientMilliseconds,
    watchdogTimeoutSeconds: 60,
    qdevice: qdevice !== undefined,
  });
  return derived.ok ? derived.timings.membershipChange.milliseconds : tokenOf(loaded) + consensusOf(loaded);
}

function votesOf({ config }: Loaded, names: readonly string[]): number {
  return config.nodes.reduce((sum, { name, votes }) => sum + (names.includes(name) ? votes : 0), 0);
}

function totalVotes({ config }: Loaded): number {
  return config.nodes.reduce((sum, { votes }) => sum + votes, config.qdevice?.votes ?? 0);
}
