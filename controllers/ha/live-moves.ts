/** Interprets the state of live migrations, which the source's and target's agents publish in their Leases. Pure. */
import {
  type Guest,
  isAgentOf,
  isSameMove,
  type Migration,
  type MigrationStatus,
  MOVES_ANNOTATION,
  type MoveReport,
  nodeOfLease,
  parseMoves,
} from "../../crds/index.ts";
import { type Lease, leaseHolder } from "../../lib/kube/index.ts";
import { onceForEach } from "../../lib/memo.ts";
import { type ClusterObjects, leaseOf } from "./objects.ts";
import type { GuestView, NodeView } from "./step/index.ts";

type Objects = Pick<ClusterObjects, "guests" | "leases">;

interface Report extends MoveReport {
  readonly guest: string;
  readonly node: string;
  /** Whether the reporting node's Lease is held by its own agent. */
  readonly isHeld: boolean;
}

/** Parses a Lease's live migration reports. Undefined if it has no readable annotation. */
export const reportsOf = onceForEach((lease: Lease): Report[] | undefined => {
  const node = nodeOfLease(lease.metadata.name) ?? "";
  const isHeld = isAgentOf(node, leaseHolder(lease));
  const moves = parseMoves(lease.metadata.annotations?.[MOVES_ANNOTATION]);
  return moves && [...moves].map(([guest, report]) => ({ ...report, guest, node, isHeld }));
});

/** The live migrations listed in all Leases. Stale Leases count too: a switch to the target is never undone. */
export const reportsIn = onceForEach((leases: readonly Lease[]): readonly Report[] =>
  leases.flatMap((lease) => reportsOf(lease) ?? []),
);

/** The live migrations of a cluster at one moment. */
export class LiveMigrationView {
  readonly #objects: Objects;
  /** Guest -> the reports of its unfinished live migrations, from the source's and the target's Leases. */
  readonly #reports: ReadonlyMap<string, readonly Report[]>;

  constructor(objects: Objects) {
    this.#objects = objects;
    const open = reportsIn(objects.leases).filter(({ phase }) => phase !== "Ended");
    this.#reports = Map.groupBy(open, ({ guest }) => guest);
  }

  /** Whether the node has the paused side of the guest's live migration: first the target, later the source. */
  standsStill(guest: string, node: string): boolean {
    const report = this.#reports.get(guest)?.find((each) => each.node === node);
    if (report === undefined) return false;
    return report.source === node ? this.#isHandedOver(report) || this.#isPast(report) : report.phase !== "Resumed";
  }

  /**
   * The guest's live migration state for the CRM. `arrival` is set if the guest has switched to the target, but its
   * status does not show that yet. `incomingOn` lists the nodes that are still receiving the guest.
   * @param runsOn the nodes that report the guest running
   */
  ofGuest({ metadata, status }: Guest, runsOn: readonly string[] = []): Pick<GuestView, "arrival" | "incomingOn"> {
    const reports = this.#reports.get(metadata.name);
    if (reports === undefined) return {};
    const waiting = reports.filter(({ phase, isHeld }) => isHeld && (phase === "Incoming" || phase === "Complete"));
    const incoming = waiting.length > 0 && { incomingOn: waiting.map(({ node }) => node) };
    // Trust only a live migration whose source is the node that the guest is bound to.
    const sent = reports.find(({ node, source }) => node === source && node === status?.nodeName);
    const isNew = sent !== undefined && sent.guestUid === metadata.uid && !this.#isPast(sent);
    // A Lease's report of a completed live migration may be outdated. Ignore the report if the
    // guest is running on a node other than the migration's target.
    if (!isNew || !this.#isHandedOver(sent) || runsOn.some((node) => node !== sent.target)) return { ...incoming };
    const { source, target, run } = sent;
    return { ...incoming, arrival: { source, target, run, armed: this.#at(target, sent)?.armed === true } };
  }

  /** The target of a live migration whose source has handed the guest over. It may not have resumed the guest yet. */
  handedTo(guest: string): string[] {
    return (this.#reports.get(guest) ?? []).filter(({ phase }) => phase === "HandedOver").map(({ target }) => target);
  }

  ofNode(node: string): Pick<NodeView, "leftByMoves"> {
    const left = [...this.#reports.values()].flat().filter((report) => report.node === node && this.#isLeft(report));
    return left.length === 0 ? {} : { leftByMoves: left.map(({ guest }) => guest) };
  }

  #takesPart(node: string): boolean {
    const lease = leaseOf(node, this.#objects.leases);
    return lease !== undefined && reportsOf(lease) !== undefined;
  }

  /** Whether fencing `report.node` by watchdog timeout proves that the live-migrating guest does not run there. */
  #isLeft(report: Report): boolean {
    const { node, source, armed } = report;
    if (node === source) return this.#isPast(report);
    const isGivenUp = this.#takesPart(source) && !this.#at(source, report);
    return armed === true || (isGivenUp && report.phase !== "Resumed");
  }

  #isHandedOver(sent: Report): boolean {
    return sent.phase === "HandedOver" || this.#at(sent.target, sent)?.phase === "Resumed";
  }

  /**
   * Whether the Guest's status already reflects the reported live migration. The migration begins guest run number
   * `run` on its target, so that is the case once the status has reached that number.
   */
  #isPast({ guest, run }: Report): boolean {
    const { status } = this.#objects.guests.find(({ metadata }) => metadata.name === guest) ?? {};
    return (status?.run?.number ?? 0) >= run;
  }

  /** The report in the Lease of `node` that describes the same live migration attempt as `report`. */
  #at(node: string, report: Report): Report | undefined {
    return this.#reports.get(report.guest)?.find((other) => other.node === node && isSameMove(other, report));
  }
}

export function insistsOnLive({ spec }: Migration): boolean {
  return spec.mode === "Live" && spec.onLiveUnavailable !== "Relocate";
}

type Figures = Pick<MigrationStatus, "phase" | "progress" | "downtimeMilliseconds">;

/** A live Migration's phase, progress and downtime. The last two are kept after the source stops reporting them. */
export function figuresOf(report: MoveReport | undefined, before: MigrationStatus | undefined): Figures {
  const { phase, bytes, total = 0, bytesPerSecond } = report ?? {};
  const downtimeMilliseconds = report?.downtimeMilliseconds ?? before?.downtimeMilliseconds;
  const etaSeconds = Math.ceil(Math.max(0, total - (bytes ?? 0)) / (bytesPerSecond ?? 1));
  const rate = bytesPerSecond ? { bytesPerSecond, etaSeconds } : {};
  const progress = bytes === undefined ? before?.progress : { bytes, total, ...rate };
  const isShown = phase === "Preparing" || phase === "Disks" || phase === "Memory" || phase === "Switchover";
  return {
    ...((isShown || phase === "HandedOver") && { phase }),
    ...(progress && { progress }),
    ...(downtimeMilliseconds !== undefined && { downtimeMilliseconds }),
  };
}
