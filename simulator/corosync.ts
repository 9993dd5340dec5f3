/**
 * The membership as each host's corosync sees it, with the configuration that it has loaded. After a loss, every host
 * of a partition knows it within T. After a gain, it takes a second. Until then each host reports its last membership.
 * A frozen corosync reports it until it wakes up, and then for the consensus time-out if its token had run out, else
 * for T.
 */
import { deriveTimings, effectiveToken } from "../controllers/ha/step/index.ts";
import type { CorosyncConfig } from "../controllers/membership/index.ts";
import type { Network } from "./network.ts";
import type { VirtualTime } from "./virtual-time.ts";

const JOIN_MILLISECONDS = 1000;
/**
 * A host that is heard by some members of a ring but not by all makes them form it anew this often: 5 to 30 s were
 * seen.
 */
const DISTURBED_MILLISECONDS = 7000;

/** A configuration that a corosync runs with. */
export interface Loaded {
  readonly version: number;
  readonly config: CorosyncConfig;
}

export interface Membership {
  readonly quorate: boolean;
  /** Names of hosts, in their order. */
  readonly members: readonly string[];
  readonly ringId: string;
  readonly qdeviceVotes: number;
}

/** How often hosts ping each other. */
const PING_MILLISECONDS = 300;

/** Pings on the way from one host to another: those of earlier times, and since when they come without a gap. */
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
  /** `from to`: the pings that one host has sent and the other has heard. */
  readonly #heard = new Map<string, Pings>();
  /** `from to`: those whose answer came back. */
  readonly #answered = new Map<string, Pings>();
  /** The hosts whose keeper is in the process group of vacant hosts. */
  readonly vacant = new Set<string>();
  #rings = 0;
  #isDisturbing = false;

  /** @param onChange a host has a new membership */
  constructor(time: VirtualTime, network: Network, onChange: (host: string) => void) {
    this.#time = time;
    this.#network = network;
    this.#onChange = onChange;
  }

  membership(host: string): Membership {
    return this.#daemons.get(host)?.membership ?? NONE;
  }

  /** How many pings of this host the other has answered since both started. */
  answered(host: string, other: string): number {
    return this.#count(this.#answered.get(`${host} ${other}`));
  }

  /** How many pings of the other this host has heard since both started. */
  heard(host: string, other: string): number {
    return this.#count(this.#heard.get(`${other} ${host}`));
  }

  #count({ before, since }: Pings = NO_PINGS): number {
    return before + (since === undefined ? 0 : 1 + Math.floor((this.#time.now - since) / PING_MILLISECONDS));
  }

  /** What it runs with; undefined: it does not run. */
  loaded(host: string): Loaded | undefined {
    return this.#daemons.get(host)?.loaded;
  }

  /** Starts it, or has it read another configuration; undefined ends it. */
  load(host: string, loaded: Loaded | undefined): void {
    const daemon = this.#daemon(host);
    if (daemon.loaded === undefined || loaded === undefined) daemon.membership = NONE;
    daemon.loaded = loaded;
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

  /** The network is another one: each host whose membership is not what it reaches learns it after its delay. */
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
        const isThere = this.#answers(from) && this.#answers(to);
        this.#note(this.#heard, `${from} ${to}`, isThere && this.#network.carries(from, to));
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

  /**
   * Who would be in a ring with whom if nothing changed any more. Rings that a host outside keeps disturbing are none.
   */
  rings(): { readonly members: readonly string[] }[] {
    const rings = new Map<string, { members: readonly string[] }>();
    for (const name of this.#running()) {
      const members = this.#reached(name);
      if (!this.#isDisturbed(members)) rings.set(members.join(), { members });
    }
    return [...rings.values()];
  }

  /**
   * @param witnesses of the hosts that form a ring.
   * @returns whether they have most votes, with the device's where it is for them.
   */
  isMajority(witnesses: readonly string[], ring: readonly string[]): boolean {
    const loaded = this.#daemons.get(ring[0] ?? "")?.loaded;
    if (loaded === undefined) return false;
    const device = witnesses.length > 0 && this.#qdeviceFavours(ring) ? (loaded.config.qdevice?.votes ?? 0) : 0;
    return (votesOf(loaded, witnesses) + device) * 2 > totalVotes(loaded);
  }

  #daemon(host: string): Daemon {
    const known = this.#daemons.get(host) ?? { loaded: undefined, frozen: false, frozenAt: 0, membership: NONE };
    this.#daemons.set(host, known);
    return known;
  }

  #running(): string[] {
    return [...this.#daemons].filter(([, { loaded, frozen }]) => loaded !== undefined && !frozen).map(([name]) => name);
  }

  /** @param anew the token was lost: also where all are members as before, they are so in another ring */
  #form(name: string, force = false): void {
    const daemon = this.#daemons.get(name);
    if (daemon?.loaded === undefined || daemon.frozen) return;
    const members = this.#reached(name);
    // Of members that have not all loaded the newest configuration the larger total counts.
    const configs = members.flatMap((other) => this.#daemons.get(other)?.loaded ?? []);
    const qdeviceVotes = this.#qdeviceFavours(members) ? (daemon.loaded.config.qdevice?.votes ?? 0) : 0;
    const expected = daemon.loaded.config.expectedVotes ?? Math.max(...configs.map(totalVotes));
    const quorate = (votesOf(daemon.loaded, members) + qdeviceVotes) * 2 > expected;
    const { ringId } = daemon.membership;
    const isFormed = members.every((other) => {
      const known = this.membership(other);
      const same = known.ringId === ringId && known.quorate === quorate && known.qdeviceVotes === qdeviceVotes;
      return same && known.members.join() === members.join();
    });
    if (isFormed && !force) return;
    // A ring is formed by all of its members together.
    const formed = { quorate, members, ringId: this.#nextRing(), qdeviceVotes };
    for (const other of members) this.#daemon(other).membership = formed;
    for (const other of members) this.#onChange(other);
    if (qdeviceVotes > 0) this.#withdrawVote(members);
  }

  #nextRing(): string {
    this.#rings += 1;
    return `1.${this.#rings.toString(16)}`;
  }

  /** The device votes for another partition while this one stays as it is: those whom it was for are gone. */
  #awaitsVote({ config }: Loaded, { members, qdeviceVotes }: Membership): boolean {
    return config.qdevice !== undefined && members.length > 0 && qdeviceVotes === 0 && this.#qdeviceFavours(members);
  }

  /** The device votes for one partition: it takes its vote back where it hears of it. */
  #withdrawVote(favoured: readonly string[]): void {
    for (const [name, { membership }] of this.#daemons)
      if (membership.qdeviceVotes > 0 && !favoured.includes(name)) this.#form(name);
  }

  /**
   * All hosts of a ring hear and know each other. If a host hears two others that do not hear each other, it joins the
   * one with the first name.
   */
  #reached(name: string): string[] {
    const running = this.#running().sort();
    if (!this.#network.isUneven && running.every((other) => this.#knows(name, other)))
      return this.#network.isCut(name) ? [name] : running.filter((other) => !this.#network.isCut(other));
    const rings: string[][] = [];
    for (const host of running) {
      const ring = rings.find((members) => members.every((other) => this.#hears(host, other)));
      if (ring) ring.push(host);
      else rings.push([host]);
    }
    return rings.find((members) => members.includes(name)) ?? [name];
  }

  #hears(one: string, other: string): boolean {
    return this.#network.reaches(one, other) && this.#knows(one, other) && this.#knows(other, one);
  }

  #knows(one: string, other: string): boolean {
    return this.#daemons.get(one)?.loaded?.config.nodes.some(({ name }) => name === other) === true;
  }

  /** A host outside hears one of them, and asks again and again to be let in. */
  #isDisturbed(ring: readonly string[]): boolean {
    return this.#running().some((name) => !ring.includes(name) && ring.some((member) => this.#hears(name, member)));
  }

  /** What is asked for by one that is not heard by all ends in the same ring again, with another id. */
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

  /**
   * Fifty-fifty: the larger partition, or the one with the first name, if it reaches the device (which a cut host does
   * not).
   */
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

/** T, as it follows from what runs. */
function membershipChangeOf(loaded: Loaded): number {
  const { nodes, tokenMilliseconds, tokenCoefficientMilliseconds, qdevice } = loaded.config;
  // Any time-out of a watchdog that holds: T does not depend on it.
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
