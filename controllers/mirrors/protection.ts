/** The replication jobs that a promoted guest gets at this site. Pure. */
import {
  type Guest,
  type GuestMirror,
  hasJoinedCluster,
  isBeingRemoved,
  isSelected,
  MANAGERS,
  type MirroredDefinition,
  type MirroredJob,
  PROMOTION_ANNOTATION,
  REPLICATION_JOBS,
  type ReplicationJob,
} from "../../crds/index.ts";
import { create } from "../../lib/kube/index.ts";
import { storageProblem } from "../replication/index.ts";
import { ifRefused, recordEvent, type Work } from "../runtime/index.ts";
import { peerOf, type Site } from "./site.ts";

type Protected = Pick<Guest, "metadata" | "spec">;

/**
 * The target nodes of a promoted guest's new ReplicationJobs: those that already have a standby copy, then others until
 * there are as many jobs as at the peer.
 * @param source the node with the guest's disks
 * @param promotion the Promotion's uid; jobs that it created before an interruption do not count as existing
 * @returns undefined if the guest already has jobs or a ReplicationPolicy at this site
 */
export function jobTargets(
  site: Site,
  record: GuestMirror,
  guest: Protected,
  { jobs = [] }: MirroredDefinition,
  source: string,
  promotion = "",
): string[] | undefined {
  const own = site.jobs.filter(
    ({ spec, metadata }) => spec.guestName === guest.metadata.name && !metadata.deletionTimestamp,
  );
  const hasPolicy = site.replicationPolicies.some(({ spec }) => isSelected(spec.guestSelector, guest));
  if (hasPolicy || own.some(({ metadata }) => metadata.annotations?.[PROMOTION_ANNOTATION] !== promotion))
    return undefined;
  const allowed = peerOf(site, record)?.spec.accept?.nodeNames;
  const copies = record.status?.nodeNames?.filter((node) => node !== source) ?? [];
  const copiesOn = (node: string) => site.guestMirrors.filter(({ status }) => status?.nodeNames?.includes(node)).length;
  const others = site.nodes
    .filter((node) => site.alive.includes(node.metadata.name) || hasJoinedCluster(node))
    .flatMap((node) => (isBeingRemoved(node, site.nodes) ? [] : node.metadata.name))
    .filter((node) => node !== source && allowed?.includes(node) !== false)
    .filter((node) => storageProblem(guest as Guest, node, site.cluster) === undefined)
    .sort(
      (a, b) =>
        Number(site.alive.includes(b)) - Number(site.alive.includes(a)) ||
        copiesOn(a) - copiesOn(b) ||
        a.localeCompare(b),
    );
  const begun = own.map(({ spec }) => spec.targetNodeName);
  return [...new Set([...copies, ...begun, ...others])].slice(0, Math.max(copies.length, jobs.length));
}

/** Creates a promoted guest's ReplicationJobs. They copy the peer's job settings, or else use the mirror's schedule. */
export function jobWrites(
  site: Site,
  record: GuestMirror,
  guest: Guest,
  definition: MirroredDefinition,
  promotion: string,
): Work[] {
  const { namespace = "", name: guestName } = guest.metadata;
  const { nodeNames: [source = ""] = [], settings: { schedule = "*/15", timeZone = "UTC", intervalSeconds } = {} } =
    record.status ?? {};
  const ofMirror = { schedule, timeZone, ...(intervalSeconds !== undefined && { intervalSeconds }) };
  const targets = jobTargets(site, record, { ...guest, spec: definition.spec }, definition, source, promotion) ?? [];
  return targets.flatMap((targetNodeName, i) => {
    const metadata = {
      namespace,
      name: `${guestName}.${targetNodeName}`,
      annotations: { [PROMOTION_ANNOTATION]: promotion },
    };
    if (site.jobs.some((job) => job.metadata.name === metadata.name)) return [];
    const job = (settings: MirroredJob) => {
      const spec = { ...settings, guestName, targetNodeName } as ReplicationJob["spec"];
      return create(REPLICATION_JOBS, { metadata, spec }, MANAGERS.mirrors);
    };
    // Create the ReplicationJob with the settings that it had at the peer. If they are invalid here, use the mirror's.
    return ifRefused(job(definition.jobs?.[i] ?? definition.jobs?.[0] ?? ofMirror), () =>
      ifRefused(job(ofMirror), ({ message }) =>
        recordEvent(`"${guestName}" is promoted without a job to ${targetNodeName}: ${message}`, {
          regarding: guest,
          type: "Warning",
          reason: "JobNotCreated",
          action: "Promote",
        }),
      ),
    );
  });
}
