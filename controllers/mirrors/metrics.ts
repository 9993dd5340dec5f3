import { findCondition, type GuestMirror, isInFuture } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import { gauge } from "../../lib/kube/index.ts";
import { LiveSet } from "../../lib/live-set.ts";
import type { ClusterCaches } from "../runtime/index.ts";
import { lateMs } from "./conditions.ts";

interface Shown {
  readonly clock: Clock;
  readonly caches: Pick<ClusterCaches, "peers" | "guestMirrors">;
}

/** The data sources of the mirror metrics. Empty unless this controller replica is the leader. */
const shown = new LiveSet<Shown>();

/** Shows mirrors as metrics, until the returned function is called. */
export function showMirrors(what: Shown): () => void {
  shown.add(what);
  return () => shown.delete(what);
}

interface Gauge {
  reset(): void;
  set(labels: Record<string, string>, value: number): void;
}

const LABELS = ["namespace", "guest", "peer"];

function ofGuests(value: (record: GuestMirror, wallMs: number) => number, withRole = false): (g: Gauge) => void {
  return (g) => {
    g.reset();
    for (const { clock, caches } of shown)
      for (const record of caches.guestMirrors.list()) {
        const { metadata, spec, status } = record;
        const labels = { namespace: metadata.namespace ?? "", guest: metadata.name, peer: spec.peerName };
        const found = value(record, clock.wallMs());
        if (Number.isFinite(found)) g.set({ ...labels, ...(withRole && { role: status?.role ?? "" }) }, found);
      }
  };
}

function withReason(...reasons: string[]): (g: Gauge) => void {
  return ofGuests((record) => Number(reasons.includes(findCondition(record, "Ready")?.reason ?? "")));
}

gauge(
  "quorate_mirror_data_age_seconds",
  "Age of the standby's copy of each mirrored guest. Absent before the first copy.",
  [...LABELS, "role"],
  ofGuests(
    ({ status }, wallMs) =>
      isInFuture(status?.dataTime, wallMs)
        ? Number.NaN
        : Math.max(0, (wallMs - Date.parse(status?.dataTime ?? "")) / 1000),
    true,
  ),
);
gauge(
  "quorate_mirror_late_seconds",
  "For how long that copy has been older than its schedule promises.",
  LABELS,
  ofGuests((record, wallMs) => Math.max(0, (wallMs - (lateMs(record, wallMs) ?? wallMs)) / 1000)),
);
gauge(
  "quorate_mirror_start_held",
  "1 while the guest does not start without confirmation by its peer or a person.",
  LABELS,
  withReason("WaitsForPeer"),
);
gauge(
  "quorate_mirror_conflict",
  "1 while both sites are the guest's primary, or none is.",
  LABELS,
  withReason("BothPrimary", "NoPrimary", "NotStopped"),
);
gauge(
  "quorate_peer_connected",
  "1 if an agent has a connection with the ClusterPeer.",
  ["namespace", "peer"],
  (g: Gauge) => {
    g.reset();
    for (const peer of [...shown].flatMap(({ caches }) => caches.peers.list()))
      g.set(
        { namespace: peer.metadata.namespace ?? "", peer: peer.metadata.name },
        Number(findCondition(peer, "Ready")?.status === "True"),
      );
  },
);
