/** What a guest with local disks loses when its node is lost, and who may accept that. Pure. */
import {
  type Cluster,
  DATA_LOSS_ANNOTATION,
  dataTimesOf,
  type Guest,
  type HAResource,
  type ReplicationJob,
  UNKNOWN_TIME,
} from "../../crds/index.ts";
import { rfc3339 } from "../../kube/index.ts";
import type { Finding } from "../conditions.ts";
import type { GuestRecord, GuestView } from "./step/index.ts";

export const FRESH = "Fresh";

type Data = Pick<GuestView, "dataTimes" | "oldestData">;

/** Where data may be. */
export interface DataPlaces {
  readonly cluster: Cluster;
  readonly nodes: readonly string[];
  /** When the node was last seen as a member, in milliseconds since the epoch. */
  readonly memberUntil: (node: string) => number;
  readonly wallMs: number;
}

/**
 * Where the data of a guest is. Empty for one that finds it on every node, such as one on a shared storage.
 * @param jobs those of the guest
 */
export function dataOf(
  { metadata, spec, status }: HAResource,
  guest: Guest,
  jobs: readonly ReplicationJob[],
  { cluster, nodes, memberUntil, wallMs }: DataPlaces,
): Data {
  if ((guest.spec.volumes ?? []).length === 0) return {};
  const timeOn = dataTimesOf(guest, cluster, jobs, wallMs);
  const times = nodes.flatMap((node) => {
    const time = timeOn(node);
    return time === undefined ? [] : [[node, time] as const];
  });
  if (times.length === nodes.length && times.every(([, time]) => time === Infinity)) return {};
  const dataTimes = Object.fromEntries(times);
  const { maxDataAgeSeconds } = spec;
  const accepted = metadata.annotations?.[DATA_LOSS_ANNOTATION];
  if (maxDataAgeSeconds === undefined || (accepted !== undefined && accepted === status?.command?.uid))
    return { dataTimes };
  const node = status?.nodeName ?? guest.status?.nodeName ?? "";
  return { dataTimes, oldestData: memberUntil(node) - maxDataAgeSeconds * 1000 };
}

/**
 * Whether another node could go on with the guest, and from data that is new enough.
 * @param isOnline whether a node could take it now
 * @returns undefined for a guest that finds its data on every node
 */
export function freshness(
  { metadata: { name, namespace } }: HAResource,
  { state, node }: GuestRecord,
  { dataTimes, oldestData = 0 }: Data,
  isOnline: (node: string) => boolean,
): Finding | undefined {
  if (dataTimes === undefined) return undefined;
  const copies = Object.entries(dataTimes)
    .filter(([other, time]) => other !== node && time > 0 && isOnline(other))
    .sort(([, a], [, b]) => b - a);
  const finding = (status: Finding["status"], reason: string, message: string): Finding => {
    return { type: FRESH, status, reason, message };
  };
  const isLost = state === "Recovery";
  const [newest] = copies;
  if (newest === undefined) {
    const waits = isLost ? `it waits for ${node}` : `if ${node} is lost, it waits until ${node} is back`;
    return finding("False", "NoCopy", `no other node that may take it now has a copy of its data: ${waits}`);
  }
  const [where, time] = newest;
  if (time >= oldestData)
    return finding(
      "True",
      "Copied",
      `${copies
        .filter(([, each]) => each >= oldestData)
        .map(([other]) => other)
        .sort()
        .join(", ")} could go on with it`,
    );
  const age =
    time === UNKNOWN_TIME ? "was stamped by a clock that was ahead, so it may be" : `is of ${rfc3339(time)}, which is`;
  const old = `the newest copy, on ${where}, ${age} older than spec.maxDataAgeSeconds allows`;
  const consent = `kubectl quorate consent ${name} -n ${namespace}`;
  return isLost
    ? finding(
        "False",
        "ConsentNeeded",
        `${node} is lost, and ${old}. It waits for ${node}, or for your consent to lose what it wrote since: ${consent}`,
      )
    : finding("False", "TooOld", `${old}: if ${node} is lost, it waits for ${node}, or for your consent`);
}
