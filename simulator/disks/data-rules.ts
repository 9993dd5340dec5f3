/**
 * The invariants on data. They are judged by the records on the disks, never by a status. A failure becomes an event of
 * class `violation`:
 *
 * - data.wrong-report: the DiskInventory of a healthy node differs from its pool.
 * - data.not-newest: a guest started without records that a healthy node has.
 * - data.too-old: it lost more than `maxDataAgeSeconds`, and nobody consented. A guest without HA may lose nothing.
 * - data.move-loses: a Migration succeeded, and its target lacks the last records.
 * - data.resumed-without: a live migration or a storage move resumed a guest on disks that lack some of its records.
 * - data.loss-not-shown: `lastFailover` names a smaller loss than there was.
 * - data.unused: a wanted guest stays down, although a healthy node has data that it may start from.
 * - data.wrong-disks: a guest runs with a copy, or with volumes of different moments.
 * - data.last-holder-removed: an agent removed records that no other disk has.
 * - data.plugged-early: a running guest got a volume that a job has not copied, or that a failover would create empty.
 * - data.held-back: a job misses its interval while it sends a volume that the guest has yet to get.
 * - data.copy-unusable: in a world with storage moves, a failover could use a job's copy, and then cannot.
 * - data.not-sent: after an orderly end, a healthy target lacks the last records.
 */
import { type VolumeId, volumeName } from "../../agent/storage/index.ts";
import {
  type AnyResource,
  DATA_LOSS_ANNOTATION,
  GUESTS,
  type Guest,
  HA_RESOURCES,
  implicitResource,
  MIGRATIONS,
  type Migration,
  placedVolumes,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import type { StoreWrite } from "../api/memory-api.ts";
import { isAdopted, NAMESPACE } from "../cluster-objects.ts";
import type { Stage } from "../stage.ts";
import { UsableCopies } from "../storage-moves/move-rules.ts";
import { SyncRules } from "../sync/rules.ts";
import type { DiskObserver, Writer } from "./disks.ts";
import { Health } from "./health.ts";
import { heldBack } from "./held-back.ts";
import type { Pool } from "./pool.ts";
import { type Content, includes, missingSpan, numberOf } from "./records.ts";
import { TrueReports } from "./true-reports.ts";

/** A node that has been healthy for so long is known to be, with all that it holds. */
const KNOWN_MS = 25_000;
/** A host that is cut off runs on until its watchdog fires. The limit on data counts only until the cut. */
const UNSEEN_MS = 20_000;
/** The last difference has arrived, and a failover is on record, within this time. */
const SOON_MS = 15_000;
/** From the last change of a guest's circumstances to its start. */
const STARTS_WITHIN_MS = 70_000;
/** A failed pool is reported after a minute. */
const POOL_REPORT_MS = 75_000;
/** The pause between the starts of a guest without HA grows with the time that it is down, up to this. */
const LONGEST_BACKOFF_MS = 320_000;
/** No removal can notice that the other holder's pool is lost in the same moment. */
const RACE_MS = 15_000;

interface Holder {
  readonly node: string;
  readonly content: Content;
}

/** An orderly end, and the nodes that are to get its last difference. */
interface End extends Holder {
  readonly at: number;
  readonly targets: readonly string[];
}

export type Violated = (kind: string, subject: string, shown: Readonly<Record<string, unknown>>) => void;

export class DataRules implements DiskObserver {
  readonly #world: Stage;
  readonly #violated: Violated;
  readonly health: Health;
  readonly #reports: TrueReports;
  readonly #copies: UsableCopies | undefined;
  readonly #sync: SyncRules;
  readonly #ends = new Map<Writer, End>();
  /** Since when a guest could have been started, and under which circumstances. */
  readonly #down = new Map<Writer, { readonly since: number; readonly circumstances: string }>();
  readonly #lost: { readonly at: number; readonly volume: string; readonly contents: readonly Content[] }[] = [];

  constructor(world: Stage, violated: Violated) {
    this.#world = world;
    this.#violated = violated;
    this.#sync = new SyncRules(world, violated);
    this.health = new Health(world);
    this.#reports = new TrueReports(world, this.health);
    if (world.scenario.cluster.movesVolumes) this.#copies = new UsableCopies(world);
  }

  /** Call it after each operation, and every second. */
  check(): void {
    this.health.check();
    this.#requireCopies();
    for (const guest of this.#world.disks.writers.values()) {
      this.#requireRunning(guest);
      const wrong = this.#reports.wrong(guest);
      if (wrong !== undefined) this.#violated("data.wrong-report", guest.name, wrong);
      const late = heldBack(guest, this.#world, this.health);
      if (late !== undefined) this.#violated("data.held-back", guest.name, late);
      const end = this.#ends.get(guest);
      if (end !== undefined && this.#world.time.now - end.at >= SOON_MS) this.#requireSent(guest, end);
    }
  }

  storageOf({ vmid, volume }: VolumeId, node: string): string | undefined {
    const { api, disks } = this.#world;
    const name = disks.writerOf(vmid, node)?.name;
    const guest =
      name === undefined
        ? api.all(GUESTS).find(({ status }) => status?.vmid === vmid)
        : api.peek(GUESTS, { namespace: NAMESPACE, name });
    return guest && placedVolumes(guest).find((each) => each.name === volume)?.storageName;
  }

  starts(guest: Writer, node: string): void {
    this.#ends.delete(guest);
    this.health.check();
    const { name, newest } = guest;
    const { content } = this.#world.disks.opened(name, node).startable(guest.volumes) ?? {};
    const lostMs = missingSpan(content, newest);
    const shown = { node, record: numberOf(content), newest: numberOf(newest) };
    this.#world.env("data.start", { subject: name, ...shown });
    if (content === newest) return;
    this.#sync.loses(guest, node, content);
    const resource = this.#resource(guest);
    const holders = this.#holders(guest);
    // Clones that are not confirmed may count as too old.
    const clones =
      limitMs(resource) < Infinity
        ? []
        : holders.map(({ node }) => ({ node, content: this.#sync.clonedOn(guest, node) }));
    const better = [...holders, ...clones].find((holder) => numberOf(holder.content) > numberOf(content));
    if (better !== undefined && this.health.controls(KNOWN_MS))
      this.#violated("data.not-newest", name, { ...shown, holder: better.node, has: numberOf(better.content) });
    const isAccepted = resource?.metadata.annotations?.[DATA_LOSS_ANNOTATION] !== undefined;
    if (resource?.guest !== undefined || (!isAccepted && lostMs > limitMs(resource) + UNSEEN_MS))
      this.#violated("data.too-old", name, { ...shown, lostMs });
    const startedAt = this.#world.time.now;
    // A copy of a sibling branch also lacks records that are older than itself. The status shows the age of the copy.
    const ageMs = Math.min(lostMs, (newest?.at ?? 0) - (content?.at ?? 0));
    this.#world.time.after(SOON_MS, () => this.#requireShown(guest, node, startedAt, ageMs));
  }

  wrote(guest: Writer, node: string): void {
    this.#sync.wrote(guest, node);
  }

  resumes({ name, volumes, newest }: Writer, node: string): void {
    const { content } = this.#world.disks.at(node).startable(volumes) ?? {};
    const shown = { node, record: numberOf(content), newest: numberOf(newest) };
    this.#world.env("data.resume", { subject: name, ...shown });
    if (content !== newest) this.#violated("data.resumed-without", name, shown);
  }

  plugged(guest: Writer, node: string, id: VolumeId): void {
    const { api, disks } = this.#world;
    this.#world.env("data.plug", { subject: guest.name, node, volume: id.volume });
    const earlier = guest.volumes.filter(({ volume }) => volume !== id.volume);
    const setsBack = (target: string) => {
      const [before, after] = [earlier, guest.volumes].map((ids) => disks.at(target).startable(ids));
      // A run may be under way, with the first of the volumes.
      const isSending = [...disks.transfers.streams].some(({ vmid, to }) => vmid === id.vmid && to === target);
      return before !== undefined && (after === undefined || (after.content !== before.content && !isSending));
    };
    const lacking = api
      .all(REPLICATION_JOBS)
      .filter(({ metadata, spec }) => spec.guestName === guest.name && metadata.deletionTimestamp === undefined)
      .map(({ status }) => status?.targetNodeName ?? node)
      .filter(setsBack);
    const entry = this.#guestStatus(guest)?.volumes?.find(({ name }) => name === id.volume);
    if (lacking.length > 0 || entry === undefined || entry.unused === true)
      this.#violated("data.plugged-early", guest.name, { node, volume: id.volume, lacking, entry });
  }

  stopped(guest: Writer, node: string): void {
    const { api, disks, time } = this.#world;
    const hasBase = (target: string) =>
      guest.volumes.every((id) => {
        const { replicaOf, snapshots } = disks.at(target).find(id) ?? {};
        const own = disks.opened(guest.name, node).find(id)?.snapshots ?? [];
        return replicaOf !== undefined && own.some((snapshot) => snapshot.id === snapshots?.at(-1)?.id);
      });
    const { targetNodeName } = this.#resource(guest)?.status ?? {};
    const targets = api
      .all(REPLICATION_JOBS)
      .filter(({ spec }) => spec.guestName === guest.name && targetNodeName === undefined)
      .map(({ status }) => status?.targetNodeName ?? node)
      .filter((target) => target !== node && hasBase(target));
    this.#ends.set(guest, { node, content: guest.newest, at: time.now, targets });
  }

  written({ type, before, after }: StoreWrite): void {
    if (
      type.plural === GUESTS.plural &&
      after !== undefined &&
      before?.metadata.generation !== after.metadata.generation
    ) {
      const names = (guest: unknown) => (guest as Guest | undefined)?.spec.volumes?.map(({ name }) => name) ?? [];
      if (!this.#world.isAtPeer(after.metadata.name))
        this.#world.disks.declared(after.metadata.name, names(before), names(after));
    }
    if (type.plural === GUESTS.plural && before && after) this.#guestWritten(before as Guest, after as Guest);
    if (after !== undefined) this.#sync.written(type.plural, before, after);
    const hasSucceeded = (migration: unknown) => (migration as Migration | undefined)?.status?.state === "Succeeded";
    if (type.plural !== MIGRATIONS.plural || hasSucceeded(before) || !hasSucceeded(after)) return;
    const { spec, status } = after as Migration;
    const { guestName, targetNodeName: node } = spec;
    if (status?.sourceNodeName === node || this.#world.isAtPeer(guestName)) return;
    const { disks, nodes } = this.#world;
    const guest = disks.writers.get(guestName);
    if (guest === undefined || !nodes.has(node) || !this.health.serves(node, KNOWN_MS)) return;
    const has = disks.at(node).startable(guest.volumes)?.content;
    if (has !== guest.newest)
      this.#violated("data.move-loses", guestName, { node, has: numberOf(has), newest: numberOf(guest.newest) });
  }

  /** The host is about to switch itself off after an orderly shutdown. */
  goesDown(node: string): void {
    for (const [guest, end] of this.#ends) if (end.node === node) this.#requireSent(guest, end);
  }

  lacksDisks({ name }: Writer, node: string): void {
    this.#violated("data.wrong-disks", name, { node });
  }

  loses(pool: Pool): void {
    if (pool.state === "Missing") return;
    for (const [volume, { id }] of pool.volumes)
      this.#lost.push({ at: this.#world.time.now, volume, contents: pool.contents(id) });
  }

  removed(node: string, id: VolumeId, contents: readonly Content[]): void {
    const { disks, time } = this.#world;
    const volume = volumeName(id);
    const left = [
      ...disks.pools.flatMap((pool) => (pool.state === "Missing" ? [] : pool.contents(id))),
      ...this.#lost.flatMap((lost) => (lost.volume === volume && time.now - lost.at < RACE_MS ? lost.contents : [])),
    ];
    const gone = contents.find((content) => numberOf(content) > 0 && !left.some((other) => includes(other, content)));
    if (gone !== undefined) this.#violated("data.last-holder-removed", volume, { node, record: gone.number });
  }

  /** Why it is right that the guest does not run when everything is repaired. */
  excuse(name: string): string | undefined {
    const guest = this.#world.disks.writers.get(name);
    const hasData = guest === undefined || this.#holders(guest, 0).some((holder) => this.#mayUse(guest, holder));
    return hasData ? undefined : "no node has data that it may start from";
  }

  #guestWritten(before: Guest, after: Guest): void {
    const { disks, time } = this.#world;
    const { metadata, status } = after;
    this.#sync.guestWritten(before, after);
    const hasMoved = ({ name, storageName }: { name: string; storageName: string }) =>
      placedVolumes(before).some((was) => was.name === name && was.storageName !== storageName);
    const moved = this.#copies === undefined ? [] : placedVolumes(after).filter(hasMoved);
    for (const { name: volume, storageName: storage } of moved)
      this.#world.env("data.moved", { subject: metadata.name, node: status?.nodeName, volume, storage });
    if (moved.length === 0) return;
    this.#requireCopies();
    time.after(0, () => disks.reached("recorded", metadata.name, status?.nodeName ?? ""));
  }

  #requireCopies(): void {
    for (const { guest, node } of this.#copies?.lost() ?? []) this.#violated("data.copy-unusable", guest, { node });
  }

  /** Healthy nodes with data of the guest. One in maintenance takes no guest, and can pass on only the newest data. */
  #holders(guest: Writer, healthyMs = KNOWN_MS): Holder[] {
    const { api, disks, nodes } = this.#world;
    return [...nodes].flatMap(([node, host]) => {
      if (!this.health.serves(node, healthyMs) || !this.health.isOnline(node, healthyMs)) return [];
      const data = disks.at(node).startable(guest.volumes);
      return data === undefined || host.isInMaintenance(api) ? [] : [{ node, content: data.content }];
    });
  }

  /** The limit counts from the time of the data to the loss of the node, which is the present at the latest. */
  #mayUse(guest: Writer, { node, content }: Holder): boolean {
    const limit = limitMs(this.#resource(guest));
    if (content === guest.newest && node === this.#guestStatus(guest)?.lastNodeName) return true;
    const at = content?.at ?? 0;
    // An explicit limit replaces the comparison with the peer.
    if (limit < Infinity) return this.#world.time.now - at + 2000 < limit;
    return !this.#world.isFarBehindPeer(guest.name, at);
  }

  #requireRunning(guest: Writer): void {
    const { guests, disks, time, nodes } = this.#world;
    const { spec, status, guest: withoutHa } = this.#resource(guest) ?? {};
    const host = nodes.get(status?.nodeName ?? "");
    const isWanted = spec?.state === "Started" && status?.state !== "Freeze" && this.health.controls(0);
    // A host that is neither healthy nor off may still run the guest, or come back in a moment.
    // One that was lost before its agent answered for the guest never promised a watchdog, so only a person can fence
    // it.
    const isFenceable = !withoutHa && (status?.guarded === true || status?.result !== undefined);
    const isSettled = host !== undefined && ((!host.power && isFenceable) || this.health.isOnline(host.name, 0));
    const isDown =
      isWanted && isSettled && this.#world.isPrimary(guest.name) && guests.nodesOf(guest.name).length === 0;
    const holders = isDown ? this.#holders(guest, 0).filter((holder) => this.#mayUse(guest, holder)) : [];
    const isCalm = [...nodes.values()].every(
      ({ name, power }) => !power || (this.health.isOnline(name, 0) && this.health.transfers(name, 0)),
    );
    if (holders.length === 0 || !isCalm) return void this.#down.delete(guest);
    const pools = disks.pools.map(({ state }) => state);
    const circumstances = JSON.stringify([pools, [...nodes.values()].map(({ life }) => life)]);
    const known = this.#down.get(guest);
    if (known?.circumstances !== circumstances) return void this.#down.set(guest, { since: time.now, circumstances });
    const backoff = withoutHa ? Math.min(known.since - (guest.newest?.at ?? 0), LONGEST_BACKOFF_MS) : 0;
    const limit = STARTS_WITHIN_MS + backoff + (pools.every((state) => state === "Available") ? 0 : POOL_REPORT_MS);
    const has = Object.fromEntries(holders.map(({ node, content }) => [node, numberOf(content)]));
    if (time.now - known.since > limit)
      this.#violated("data.unused", guest.name, { state: status?.state, has, newest: numberOf(guest.newest) });
  }

  #requireSent(guest: Writer, { node, content, at, targets }: End): void {
    this.#ends.delete(guest);
    const { api, disks, time } = this.#world;
    const ms = time.now - at + KNOWN_MS;
    const jobs = api.all(REPLICATION_JOBS).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    if (!this.health.serves(node, ms) || this.health.isCut(node, ms) || !isAdopted(api)) return;
    // After a promotion, these disks follow the other site.
    if (!this.#world.isPrimary(guest.name)) return;
    for (const target of targets) {
      const hasJob = jobs.some(
        ({ spec, status }) => spec.guestName === guest.name && status?.targetNodeName === target,
      );
      const isWell = this.health.serves(target, ms) && this.health.getsDifferences(target, ms);
      if (!hasJob || !isWell || this.health.isCut(target, ms)) continue;
      const has = disks.at(target).startable(guest.volumes)?.content;
      // A restore may have followed the end.
      if (has !== content && has !== guest.newest)
        this.#violated("data.not-sent", guest.name, { node, target, has: numberOf(has), newest: numberOf(content) });
    }
  }

  #requireShown(guest: Writer, node: string, startedAt: number, lostMs: number): void {
    const isSameRun = this.#world.guests.startedAt(guest.name, node) === startedAt;
    const { status } = this.#resource(guest) ?? {};
    if (!isSameRun || status === undefined || !this.health.controls(SOON_MS + KNOWN_MS)) return;
    if (!this.health.serves(node, SOON_MS + KNOWN_MS) || !this.health.isOnline(node, SOON_MS)) return;
    const shown = status.lastFailover?.targetNodeName === node ? status.lastFailover.ageOfDataSeconds : undefined;
    if ((shown ?? 0) * 1000 + UNSEEN_MS < lostMs)
      this.#violated("data.loss-not-shown", guest.name, { node, lostMs, shown });
  }

  #resource({ name }: Writer): AnyResource | undefined {
    const { api } = this.#world;
    const guest = api.peek(GUESTS, { namespace: NAMESPACE, name });
    return api.peek(HA_RESOURCES, { namespace: NAMESPACE, name }) ?? (guest && implicitResource(guest));
  }

  #guestStatus({ name }: Writer) {
    return this.#world.api.peek(GUESTS, { namespace: NAMESPACE, name })?.status;
  }
}

function limitMs(resource: AnyResource | undefined): number {
  if (resource?.guest !== undefined) return 0;
  return (resource?.spec.maxDataAgeSeconds ?? Infinity) * 1000;
}
