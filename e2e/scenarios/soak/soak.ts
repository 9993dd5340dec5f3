/** The state of a soak test, and the rules by which a round is judged. */
import assert from "node:assert/strict";
import type { Guest, GuestMirror, HAResource, ReplicationJob } from "../../../crds/index.ts";
import { systemClock as clock } from "../../../lib/clock.ts";
import { waitFor } from "../../lab/index.ts";
import { type Administrator, type Clusters, INTERVAL_SECONDS, PATIENCE_MS } from "../all-features.ts";
import { isWithin, type Ledger, type Span } from "./ledger.ts";

/** What a failover may lose beyond the jobs' interval. It covers a restart of the agents on this machine. */
const SLACK_SECONDS = 60;

/** A snapshot or a backup, and the records that it may hold. */
export interface Saved extends Span {
  readonly kind: "snapshot" | "backup";
  readonly name: string;
}

export interface Subject {
  readonly name: string;
  readonly ledger: Ledger;
  /** The snapshots and backups of earlier rounds. */
  saved: Saved[];
}

/** What has happened to a guest in this round. */
interface Events {
  readonly saves: (Pick<Saved, "kind" | "name"> & { beganMs: number })[];
  readonly restores: Span[];
  /** A failover keeps at least this many records. Undefined: no host was lost. */
  promised?: number;
  /** Jobs do not run while the guest is at the other site. */
  isPromoted?: true;
  lastFailover?: string;
}

export function log(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

export function until<T>(what: string, holds: () => Promise<T>) {
  return waitFor(holds, PATIENCE_MS, what, { intervalMs: 2000 });
}

export class Soak {
  readonly east: Administrator;
  readonly west: Administrator;
  readonly subjects: readonly Subject[];
  #events = new Map<Subject, Events>();
  #names = 0;

  constructor({ east, west }: Clusters, subjects: readonly Subject[]) {
    this.east = east;
    this.west = west;
    this.subjects = subjects;
  }

  newName(prefix: string): string {
    return `${prefix}-${++this.#names}`;
  }

  eventsOf(subject: Subject): Events {
    return this.#events.get(subject) ?? assert.fail("no round has begun");
  }

  async nodeOf({ name }: Subject): Promise<string> {
    return (await this.east.get<Guest>("guest", name)).status?.nodeName ?? assert.fail(`${name} has no node`);
  }

  async beginRound(): Promise<void> {
    for (const subject of this.subjects)
      this.#events.set(subject, { saves: [], restores: [], lastFailover: await this.#lastFailover(subject) });
  }

  /** Records how many records a failover must preserve if this host fails now. */
  async beforeLossOf(host: string): Promise<void> {
    const jobs = await this.east.list<ReplicationJob>("replicationjobs");
    for (const subject of this.subjects) {
      const events = this.eventsOf(subject);
      const synced = jobs
        .filter(({ spec, status }) => spec.guestName === subject.name && status?.targetNodeName !== host)
        .map(({ status }) => Date.parse(status?.lastSyncTime ?? "") || 0);
      const due = events.isPromoted ? 0 : clock.wallMs() - (INTERVAL_SECONDS + SLACK_SECONDS) * 1000;
      events.promised = subject.ledger.at(Math.max(due, ...synced));
    }
  }

  /** Undoes what interrupted actions have left, waits until all is well, and accounts for each missing record. */
  async endRound(): Promise<void> {
    await this.#settle();
    for (const subject of this.subjects) {
      const { name, ledger } = subject;
      const { saves, restores, promised, lastFailover } = this.eventsOf(subject);
      const hasFailedOver = (await this.#lastFailover(subject)) !== lastFailover;
      const least = Math.min(promised ?? Infinity, ...restores.map((span) => span.least));
      for (const { acknowledged, found } of ledger.losses.splice(0)) {
        const isRestore = restores.some((span) => isWithin(found, span));
        const isFailover = promised !== undefined && hasFailedOver && found >= least;
        const what = `${name} had acknowledged ${acknowledged} records, and has ${found}`;
        assert.ok(isRestore || isFailover, `${what}: ${JSON.stringify({ restores, promised, hasFailedOver })}`);
        log(`  ${what}, after a ${isRestore ? "restore" : "failover"}`);
      }
      const leastAt = (ms: number) => Math.min(ledger.at(ms), ...restores.map((span) => span.least));
      subject.saved.push(
        ...saves.map(({ beganMs, ...save }) => ({ ...save, least: leastAt(beganMs), most: ledger.most })),
      );
    }
  }

  async #settle(): Promise<void> {
    const { east, west } = this;
    await until("the end of each operation", async () => {
      for (const site of [east, west]) {
        const all = await site.list<HAResource & { status?: { completionTime?: string } }>(
          "migrations,backups,restores,promotions",
        );
        const open = all.filter(({ status }) => status?.completionTime === undefined);
        assert.deepEqual(
          open.map(({ kind, metadata }) => `${kind} ${metadata.name}`),
          [],
        );
      }
      return true;
    });
    for (const kind of ["daemonset", "deployment"]) await east.kubectl(`rollout status ${kind} -n quorate-system`);
    for (const { name, ledger } of this.subjects) {
      await until(`${name} to be promoted at east`, async () => {
        const mirror = await east.get<GuestMirror>("guestmirror", name);
        return mirror.status?.phase === "Active" || east.quorate(`promote ${name}`);
      });
      await east.kubectl(`patch haresource ${name} --type=merge -p {"spec":{"state":"Started"}}`);
      await ledger.untilWriting(name);
    }
    // A requested run is reported at once, a scheduled one up to a minute later.
    await Promise.all(
      ["replication run --all --follow", "mirror run all"].map((run) => until(run, () => east.quorate(run))),
    );
    const logs = await east.kubectl("logs -n quorate-system -l app.kubernetes.io/name=quorate --tail=-1");
    assert.equal(logs.match(/^.*"class":"bug".*$/m)?.[0], undefined);
  }

  async #lastFailover({ name }: Subject): Promise<string> {
    const { lastFailover } = (await this.east.get<HAResource>("haresource", name)).status ?? {};
    return `${lastFailover?.sourceNodeName} ${lastFailover?.cutTime}`;
  }
}
