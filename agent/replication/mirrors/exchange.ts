import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  acceptsGuest,
  agentManager,
  GUEST_MIRRORS,
  type GuestMirror,
  type PeerStatement,
  type Statement,
  statementOf,
  uidsOf,
} from "../../../crds/index.ts";
import { classify, QuorateError } from "../../../lib/errors.ts";
import { ConflictError, create, execute, rfc3339 } from "../../../lib/kube/index.ts";
import { RemoteClock } from "../../../lib/remote-clock.ts";
import {
  boolean,
  list,
  longText,
  number,
  type Of,
  optional,
  patchStatus,
  record,
  text,
  textThat,
} from "../../runtime/index.ts";
import { checkedLabel, checkedUid } from "../../storage/drivers/index.ts";
import type { Link } from "./link/index.ts";
import type { MirrorParts } from "./parts.ts";
import { replacing } from "./status.ts";
import { withVmid } from "./volumes.ts";

/** Half of the longest message. The rest is told at the next question. */
const PAGE_BYTES = 2 * 1024 * 1024;
const LONGEST_DEFINITION = 262_144;
/** So many GuestMirrors a peer can have made here. */
const MOST_GUESTS = 1024;

const retention = record({ last: number, grid: optional(text) });
/** The API server checks the values. */
const statement = record({
  role: optional(text),
  phase: optional(text),
  epoch: number,
  running: optional(boolean),
  request: optional(text),
  snapshotName: optional(text),
  mirrorName: optional(text),
  nodeName: optional(text),
  refusal: optional(text),
  dataTime: optional(text),
  catchUp: optional(boolean),
  caughtUp: optional(text),
  obstacle: optional(text),
  settings: optional(
    record({
      schedule: text,
      timeZone: text,
      intervalSeconds: optional(number),
      bandwidth: optional(text),
      suspend: boolean,
      runNow: optional(text),
      afterRestart: text,
      setAside: optional(boolean),
      retention: record({ source: retention, target: retention }),
    }),
  ),
  definition: optional(longText(LONGEST_DEFINITION)),
});
const guestReport = record({
  name: textThat((value) => checkedLabel("guest name", value) === value),
  id: textThat((value) => checkedUid(value) === value),
  /** Of the statement. Absent: the site has nothing to say yet. */
  digest: optional(text),
  /** Absent if the asker knows it, or if the answer is full. */
  statement: optional(statement),
});
/**
 * `ended`: ids of the asker's records that the last answer lacked. `running`: those of them whose guests run without a
 * record.
 */
const question = record({ known: list(text), ended: optional(list(text)) });
const answer = record({ guests: list(guestReport), running: optional(list(text)), time: optional(text) });

type GuestReport = Of<typeof guestReport>;

/** Carries statements between this site and one peer (docs/internals/mirror-protocol.md). */
export class Exchange {
  readonly #parts: MirrorParts;
  readonly #peer: string;
  /** The last answer, by guest. */
  #lastReports = new Map<string, GuestReport>();
  /** What could not be recorded of it. */
  refusal: QuorateError | undefined;
  readonly peerClock: RemoteClock;

  constructor(parts: MirrorParts, peer: string) {
    this.#parts = parts;
    this.#peer = peer;
    this.peerClock = new RemoteClock(parts.clock);
  }

  /** From a read with quorum that began after the question. So an answer is never older than its question. */
  async answer(body: unknown): Promise<Of<typeof answer>> {
    const { client, namespace, caches, clock } = this.#parts;
    const asked = question(body, "question");
    const known = new Set(asked.known);
    const { items } = await client.list(GUEST_MIRRORS, { namespace });
    let bytes = 0;
    const guests = this.#ofPeer(items).map((mirror): GuestReport => {
      const { metadata, spec } = mirror;
      const about = { name: metadata.name, id: spec.id };
      const statement = statementOf(mirror, caches.guest(metadata.name));
      if (statement === undefined) return about;
      const json = JSON.stringify([metadata.name, spec.id, statement]);
      const digest = createHash("sha256").update(json).digest("base64url");
      if (known.has(digest) || bytes > PAGE_BYTES) return { ...about, digest };
      bytes += Buffer.byteLength(json);
      return { ...about, digest, statement };
    });
    const uids = new Set(caches.guests().flatMap((guest) => (guest.status?.state === "Running" ? uidsOf(guest) : [])));
    return { guests, running: asked.ended?.filter((id) => uids.has(id)) ?? [], time: rfc3339(clock.wallMs()) };
  }

  /**
   * Asks the peer, and records its answer. Each write holds only for the revision that was read before the question. So
   * what is on record never goes back in time, however many agents ask.
   * @returns whether it must be asked again
   */
  async pollPeer(link: Pick<Link, "ask">): Promise<boolean> {
    const before = this.#ofPeer(this.#parts.mirrors());
    const isOfUse = ({ name }: GuestReport) =>
      before.some(({ metadata }) => metadata.name === name) || this.#accepts(name);
    const known = [...this.#lastReports.values()].flatMap((one) =>
      one.statement || !isOfUse(one) ? (one.digest ?? []) : [],
    );
    const ended = before.flatMap(({ metadata, spec }) => (this.#lastReports.has(metadata.name) ? [] : spec.id));
    const askedAt = this.peerClock.elapsedMs();
    const { guests, running = [], time } = answer(await link.ask("statements", { known, ended }), "answer");
    this.peerClock.observe(time, askedAt);
    const earlier = this.#lastReports;
    const complete = ({ statement, ...one }: GuestReport): GuestReport => {
      const same = earlier.get(one.name);
      const said = statement ?? (same?.digest === one.digest ? same?.statement : undefined);
      return said !== undefined && isOfUse(one) ? { ...one, statement: said } : one;
    };
    this.#lastReports = new Map(guests.slice(0, MOST_GUESTS).map((one) => [one.name, complete(one)]));
    let again = [...this.#lastReports.values()].some((one) => one.digest && !one.statement && isOfUse(one));
    let refusal: QuorateError | undefined;
    const failed = (name: string) => (error: unknown) => {
      if (error instanceof ConflictError) again = true;
      else refusal ??= new QuorateError(classify(error), `guest "${name}": ${classify(error).message}`);
    };
    for (const mirror of before) {
      const { metadata, spec } = mirror;
      // Its record is gone since the last answer, so the peer was not asked whether it runs.
      if (!this.#lastReports.has(metadata.name) && !ended.includes(spec.id)) again = true;
      else await this.#record(mirror, running.includes(spec.id)).catch(failed(metadata.name));
    }
    let remaining = MOST_GUESTS - before.length;
    for (const one of this.#lastReports.values()) {
      if (one.statement?.role !== "Primary" || before.some(({ metadata }) => metadata.name === one.name)) continue;
      if (remaining-- > 0) await this.#create(one).catch(failed(one.name));
    }
    this.refusal = refusal;
    return again;
  }

  /**
   * Records that the peer is up although it gives no statements, as when its API server is down. The question needs
   * no API server there, and every release answers it.
   */
  async probe(links: readonly Pick<Link, "ask">[]): Promise<void> {
    const unanswered = this.#ofPeer(this.#parts.mirrors()).filter(
      ({ status = {} }) => ![status.peer?.answers, status.peerAlive].includes(status.contactRequest),
    );
    if (unanswered.length === 0) return;
    await Promise.any(links.map((link) => link.ask("changed")));
    for (const mirror of unanswered)
      await patchStatus(this.#parts, GUEST_MIRRORS, mirror, { peerAlive: mirror.status?.contactRequest });
  }

  async #record(mirror: GuestMirror, runsWithoutRecord: boolean): Promise<void> {
    const { client, clock, node } = this.#parts;
    const { metadata, spec, status = {} } = mirror;
    const heard = this.#lastReports.get(metadata.name);
    const isOther = heard !== undefined && heard.id !== spec.id;
    const said =
      heard === undefined || isOther
        ? withoutRecord(runsWithoutRecord, status.peer)
        : (heard.statement as Statement | undefined);
    if (said === undefined) return;
    const { snapshotName } = said;
    const now = {
      ...said,
      ...(snapshotName && status.vmid && { snapshotName: withVmid(status.vmid, snapshotName) }),
      ...(status.contactRequest !== undefined && { answers: status.contactRequest }),
    };
    const { heardTime: _, ...was } = status.peer ?? {};
    if (!isDeepStrictEqual(now, was)) {
      const peer = replacing(status.peer, { ...now, heardTime: rfc3339(clock.wallMs()) });
      await patchStatus(
        { client, node },
        GUEST_MIRRORS,
        mirror,
        { peer },
        { resourceVersion: metadata.resourceVersion },
      );
    }
    if (isOther) throw nameTaken();
  }

  async #create({ name, id }: GuestReport): Promise<void> {
    const { client, caches, mirrors, namespace, node } = this.#parts;
    // The id is the uid on the volumes, by which they are told from those of other guests.
    const isTaken =
      mirrors().some(({ metadata, spec }) => (metadata.name === name) !== (spec.id === id)) ||
      mirrors().some(({ metadata, spec }) => metadata.name === name && spec.peerName !== this.#peer) ||
      caches.guests().some(({ metadata }) => metadata.uid === id && metadata.name !== name);
    if (isTaken) throw nameTaken();
    const object = { metadata: { name, namespace }, spec: { peerName: this.#peer, id } };
    await execute(client, create(GUEST_MIRRORS, object, agentManager(node)));
  }

  #accepts(guest: string): boolean {
    const peer = this.#parts.peer(this.#peer);
    return peer !== undefined && acceptsGuest(peer, guest);
  }

  #ofPeer(mirrors: readonly GuestMirror[]): GuestMirror[] {
    return mirrors.filter(({ spec }) => spec.peerName === this.#peer);
  }
}

/** The peer has no record of the guest. Its definition stays, so that the copy can still be promoted. */
function withoutRecord(running: boolean, { definition, settings, mirrorName }: Partial<PeerStatement> = {}): Statement {
  return {
    epoch: 0,
    ...(running && { running }),
    ...(definition && { definition }),
    ...(settings && { settings }),
    ...(mirrorName && { mirrorName }),
  };
}

function nameTaken(): QuorateError {
  return new QuorateError("NameTaken", "another guest here has its name or its id; rename or delete one of them");
}
