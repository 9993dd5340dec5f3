/** The reports on peers and mirrored guests, for tables, the web UI and `-o json`. */
import {
  CLUSTER_PEERS,
  type ClusterPeer,
  findCondition,
  GUEST_MIRRORS,
  type Guest,
  type GuestMirror,
  MIRROR_ANNOTATION,
} from "../../crds/index.ts";
import { fingerprintsOf } from "../../lib/trust-roots.ts";
import { progressText } from "../shared/age.ts";
import { listIfServed, type Reader, type Safeguard } from "../shared/cluster-view.ts";

export interface PeerReport {
  readonly name: string;
  readonly connected: boolean | undefined;
  /** The addresses at which this site reaches the peer. If empty, only the peer opens connections. */
  readonly addresses: readonly string[];
  /** The SHA-256 of each CA certificate that is trusted for the peer cluster. */
  readonly fingerprints: readonly string[];
  readonly guests: number;
  readonly lastContactTime: string | undefined;
  /** Why the ClusterPeer is not Ready. If it is Ready, the first message in its `status.nodes`, if any. */
  readonly message: string | undefined;
}

export interface GuestMirrorReport {
  readonly name: string;
  readonly mirrorName: string | undefined;
  readonly peerName: string;
  /** This site's role: Primary or Standby. */
  readonly role: string | undefined;
  readonly phase: string | undefined;
  readonly epoch: number | undefined;
  readonly schedule: string | undefined;
  /** A fixed interval between the mirror's transfers. If set, it replaces the calendar schedule. */
  readonly intervalSeconds: number | undefined;
  /** The time of the data in the standby's copy; undefined if it has no copy. */
  readonly dataTime: string | undefined;
  /** False if the standby's copy is older than the schedule allows. */
  readonly fresh: boolean | undefined;
  readonly ready: boolean | undefined;
  /** Why the GuestMirror is not ready. */
  readonly reason: string | undefined;
  readonly message: string | undefined;
}

export async function readMirroring(client: Reader, namespace: string): Promise<Safeguard[]> {
  const lists = await Promise.all(
    [CLUSTER_PEERS, GUEST_MIRRORS].map((type) => listIfServed<Safeguard>(client, type, namespace)),
  );
  return lists.flat();
}

export function peerReports(objects: readonly Safeguard[]): PeerReport[] {
  return objects.filter((object) => object.kind === "ClusterPeer").map(peerReport);
}

export function mirrorReports(objects: readonly Safeguard[]): GuestMirrorReport[] {
  return objects.filter((object) => object.kind === "GuestMirror").map(mirrorReport);
}

function peerReport(peer: ClusterPeer): PeerReport {
  const { metadata, spec, status } = peer;
  const ready = findCondition(peer, "Ready");
  return {
    name: metadata.name,
    connected: holds(ready),
    addresses: spec.addresses ?? [],
    fingerprints: fingerprintsOf(spec.trustRoots),
    guests: status?.guests ?? 0,
    lastContactTime: status?.lastContactTime,
    message: ready?.status === "True" ? status?.nodes?.find(({ message }) => message)?.message : ready?.message,
  };
}

export function mirrorReport(mirror: GuestMirror): GuestMirrorReport {
  const { metadata, spec, status = {} } = mirror;
  const { transfer, settings } = status;
  const ready = findCondition(mirror, "Ready");
  const unready = ready?.status === "True" ? undefined : ready;
  return {
    name: metadata.name,
    mirrorName: status.mirrorName,
    peerName: spec.peerName,
    role: status.role,
    phase: status.phase,
    epoch: status.epoch,
    schedule: settings?.schedule,
    intervalSeconds: settings?.intervalSeconds,
    dataTime: status.dataTime,
    fresh: holds(findCondition(mirror, "Fresh")),
    ready: holds(ready),
    reason: unready?.reason,
    message:
      transfer?.state === "Running" ? `sending, ${progressText(transfer)}` : (unready?.message ?? transfer?.message),
  };
}

function holds(condition: { readonly status: string } | undefined): boolean | undefined {
  return condition === undefined || condition.status === "Unknown" ? undefined : condition.status === "True";
}

export function scheduleText({ intervalSeconds, schedule = "" }: GuestMirrorReport): string {
  return intervalSeconds === undefined ? schedule : `every ${intervalSeconds}s`;
}

/** Why a mirrored guest may not run at this site, such as that the peer is its primary; undefined if it may. */
export function whyHeld(mirrors: readonly GuestMirrorReport[], guest: Guest | undefined): string | undefined {
  const mirror =
    guest?.metadata.annotations?.[MIRROR_ANNOTATION] && mirrors.find(({ name }) => name === guest.metadata.name);
  if (!mirror) return undefined;
  if (mirror.phase === "Following")
    return `${mirror.peerName} is its primary; kubectl quorate promote ${mirror.name} brings it here`;
  if (mirror.phase !== "Active") return mirror.message;
  return mirror.reason === "WaitsForPeer" && guest?.status?.state !== "Running"
    ? `it waits for an answer from ${mirror.peerName}`
    : undefined;
}
