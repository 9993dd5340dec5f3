import { findCondition, type Guest, type HAResource } from "../../crds/index.ts";
import { counter, gauge, histogram } from "../../lib/kube/index.ts";
import { named } from "../../lib/named.ts";
import { FRESH } from "./freshness.ts";
import {
  AFTER_FAILURE,
  type CrmState,
  type CrmStepResult,
  type CrmView,
  type HaEvent,
  type Milliseconds,
  REFUSALS,
} from "./step/index.ts";

/**
 * Exports the CRM's decisions as metrics, in the leader only. A decision is counted after it is written, so that a
 * retry is not counted twice.
 */
export class CrmMetrics {
  readonly #namespace: string;
  /** Guest that is failing over -> when its lost node was last a corosync member. */
  readonly #recoveries = new Map<string, Milliseconds>();
  readonly #stranded = new Set<string>();

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  /** Counts the CRM's events. @param cutAt when a node was last seen as a corosync member, on the monotonic clock */
  count(events: readonly HaEvent[], cutAt: (node: string) => Milliseconds | undefined): void {
    for (const event of events) this.#count(event, events, cutAt);
  }

  /** Updates the HA gauges and failover durations after a `crmStep`. Pass the step's events to `count` first. */
  step(result: CrmStepResult, view: CrmView, now: Milliseconds): void {
    const namespace = this.#namespace;
    if (!shown.has(namespace)) for (const outcome of ["Fenced", "Cancelled"]) fences.inc({ namespace, outcome }, 0);
    shown.set(namespace, { state: result.state, quorate: view.quorate, rulesDropped: result.droppedRules.length });
    this.#started(result.state, now);
  }

  /** Stores the objects whose conditions the gauges read at scrape time. */
  show(resources: readonly HAResource[], guests: readonly Guest[] = []): void {
    shownGuests.set(this.#namespace, guests);
    shownResources.set(this.#namespace, resources);
  }

  /** Removes the cluster's gauges, when this replica stops leading or the cluster is deleted. */
  forget(): void {
    shown.delete(this.#namespace);
    shownResources.delete(this.#namespace);
    shownGuests.delete(this.#namespace);
    this.#recoveries.clear();
    this.#stranded.clear();
  }

  #count(event: HaEvent, all: readonly HaEvent[], cutAt: (node: string) => Milliseconds | undefined): void {
    const namespace = this.#namespace;
    const { subject = "" } = event;
    switch (event.kind) {
      case "guest.state": {
        const { from, to } = event.data;
        stateChanges.inc({ namespace, from, to });
        this.#move(subject, from, to, all);
        if (from === "Recovery") this.#stranded.delete(subject);
        break;
      }
      case "fence.acknowledged":
        fences.inc({ namespace, outcome: "Fenced" });
        break;
      case "fence.cancelled":
        fences.inc({ namespace, outcome: "Cancelled" });
        break;
      case "guest.recover": {
        recoveries.inc({ namespace });
        const cut = cutAt(event.data.node);
        if (cut !== undefined) this.#recoveries.set(subject, cut);
        break;
      }
      case "guest.recover.no-target":
        // `guest.recover.no-target` repeats until a node can run the guest. Count it once per failover.
        if (!this.#stranded.has(subject)) refused.inc({ namespace, reason: "NoRecoveryNode" });
        this.#stranded.add(subject);
        break;
      case "command.rejected":
        refused.inc({ namespace, reason: REFUSALS[event.data.reason] });
        break;
      case "guest.start-failed":
        startFailures.inc({ namespace, next: AFTER_FAILURE[event.data.next] });
        break;
    }
  }

  #move(guest: string, from: string, to: string, all: readonly HaEvent[]): void {
    const mode = { Migrate: "Live", Relocate: "Restart", RequestStartBalance: "Restart" };
    const began = mode[to as keyof typeof mode];
    const ended = mode[from as keyof typeof mode];
    if (began !== undefined) moves.inc({ namespace: this.#namespace, mode: began, outcome: "Begun" });
    if (ended === undefined) return;
    const isGivenUp = (event: HaEvent) =>
      event.kind === "guest.move.not-live" ||
      event.kind === "command.cancelled" ||
      (event.kind === "guest.failed" && event.data.what === "move");
    const failed = all.some((event) => event.subject === guest && isGivenUp(event));
    const outcome = failed || to === "Fence" || to === "Error" ? "Failed" : "Arrived";
    moves.inc({ namespace: this.#namespace, mode: ended, outcome });
  }

  /** A recovered guest counts as running when its new node has answered the start command with Ok. */
  #started(state: CrmState, now: Milliseconds): void {
    for (const [guest, cut] of this.#recoveries) {
      const record = named(state.guests, guest);
      if (record?.state === "Started" && record.processed !== `${record.command.uid}/Ok`) continue;
      this.#recoveries.delete(guest);
      if (record?.state === "Started") recoverySeconds.observe({ namespace: this.#namespace }, (now - cut) / 1000);
    }
  }
}

interface Shown {
  readonly state: CrmState;
  readonly quorate: boolean;
  readonly rulesDropped: number;
}

/** Namespace -> the CRM's latest state, which the gauges read at scrape time. */
const shown = new Map<string, Shown>();
const shownResources = new Map<string, readonly HAResource[]>();
const shownGuests = new Map<string, readonly Guest[]>();

const stateChanges = counter("quorate_ha_guest_state_changes_total", "Changes of state of guests under HA.", [
  "namespace",
  "from",
  "to",
]);
const fences = counter("quorate_ha_fences_total", "Fences of nodes, by how they ended: Fenced or Cancelled.", [
  "namespace",
  "outcome",
]);
const recoveries = counter("quorate_ha_recoveries_total", "Guests given to another node after a fence.", ["namespace"]);
const recoverySeconds = histogram(
  "quorate_ha_recovery_seconds",
  "From the moment a node was last seen as a member to its guest running elsewhere.",
  ["namespace"],
  [5, 10, 15, 20, 25, 30, 35, 40, 50, 60, 90, 120, 300, 600],
);
const moves = counter("quorate_ha_moves_total", "Moves of guests that are no recovery.", [
  "namespace",
  "mode",
  "outcome",
]);
const refused = counter("quorate_ha_placements_refused_total", "Moves and recoveries that found no allowed place.", [
  "namespace",
  "reason",
]);
const startFailures = counter("quorate_ha_start_failures_total", "Starts that failed on a node, and what follows.", [
  "namespace",
  "next",
]);

gauge("quorate_ha_guests", "Guests under HA.", ["namespace", "state"], (g) => {
  g.reset();
  for (const [namespace, { state }] of shown)
    for (const guest of Object.values(state.guests)) if (!guest.withoutHa) g.inc({ namespace, state: guest.state });
});
gauge("quorate_ha_node_state", "1 for the state that each node has.", ["namespace", "node", "state"], (g) => {
  g.reset();
  for (const [namespace, { state }] of shown)
    for (const [node, record] of Object.entries(state.nodes)) g.set({ namespace, node, state: record.state }, 1);
});
gauge("quorate_ha_quorate", "1 while a fresh report says that the cluster is quorate.", ["namespace"], (g) => {
  g.reset();
  for (const [namespace, { quorate }] of shown) g.set({ namespace }, quorate ? 1 : 0);
});
gauge(
  "quorate_ha_rules_dropped",
  "Rules that are enabled and not in force, see their condition Ready.",
  ["namespace"],
  (g) => {
    g.reset();
    for (const [namespace, { rulesDropped }] of shown) g.set({ namespace }, rulesDropped);
  },
);
gauge(
  "quorate_ha_guest_without_fresh_copy",
  "1 for each guest under HA whose condition Fresh is False.",
  ["namespace", "guest", "reason"],
  (g) => {
    g.reset();
    for (const [namespace, resources] of shownResources)
      for (const resource of resources) {
        const fresh = findCondition(resource, FRESH);
        if (fresh?.status === "False") g.set({ namespace, guest: resource.metadata.name, reason: fresh.reason }, 1);
      }
  },
);
gauge(
  "quorate_guest_not_ready",
  "1 for each guest that has or may have a process, and whose condition Ready is False.",
  ["namespace", "guest", "reason"],
  (g) => {
    g.reset();
    for (const [namespace, guests] of shownGuests)
      for (const guest of guests) {
        const ready = findCondition(guest, "Ready");
        if (ready?.status === "False" && ["Running", "Starting", "Unknown"].includes(guest.status?.state ?? ""))
          g.set({ namespace, guest: guest.metadata.name, reason: ready.reason }, 1);
      }
  },
);
