/** Deliberate HA bugs, to test that the simulator detects them. Each disables all safeguards against one failure. */

import type { StartPermit } from "../agent/operations/owner/index.ts";
import { deriveTimings } from "../controllers/ha/step/index.ts";
import {
  CLUSTER_NODES,
  CLUSTERS,
  type Cluster,
  CRM_HOLDER,
  type Guest,
  HA_RESOURCES,
  type HAResource,
  nodeOfLease,
  RENEWALS_ANNOTATION,
} from "../crds/index.ts";
import { type KubeObject, LEASES, type Lease, leaseEpoch, NAMESPACES, type ResourceType } from "../lib/kube/index.ts";
import { changed, of, withReport } from "./defect-objects.ts";
import { readsAs, type Seams, through } from "./seams.ts";
import type { Defect } from "./stage.ts";

const LEASE_FILE = "/run/quorate/lease.json";

/** Injected bug: hides the annotation of a node's Lease that lists the guests running on the node. */
const withoutGuests = changed(LEASES, ({ metadata }) => {
  const { [of.guests]: _guests, ...annotations } = metadata.annotations ?? {};
  return { metadata: { ...metadata, annotations } };
});

export const RESTORED_DEFECTS: Readonly<Record<string, Defect>> = {
  "uids-come-again": {
    summary:
      "uids of commands begin anew with each Cluster object, and whatever result has the uid of a command answers it",
    plant: (world): Seams => ({
      randomBytes: () => {
        let cluster: string | undefined;
        let beginnings = 0;
        return (size) => {
          const uid = world.api.all(CLUSTERS)[0]?.metadata.uid;
          beginnings = uid === cluster ? beginnings + 1 : 1;
          cluster = uid;
          const bytes = Buffer.alloc(size);
          bytes.writeUInt32BE(beginnings, size - 4);
          return bytes;
        };
      },
      agent: (client) => through(client, { see: withoutGuests }),
      controllers: (client) => through(client, { see: (...seen) => withoutSpentResult(...seen) }),
    }),
  },
  "starts-by-cache": {
    summary: "an agent starts guests by what it has watched, however late that is",
    plant: (): Seams => ({
      starts: (owner, caches) => {
        caches.relist = async () => undefined;
        const start = owner.start.bind(owner);
        const byCache = (permit: StartPermit): StartPermit => ({
          announce: (guest, signal) => permit.announce(guest, signal),
          ended: (guest) => permit.ended(guest),
          confirm: async (guest: string) => caches.guest(guest) as Guest,
          // Do not record the guest's start: that write would conflict on the stale Guest, and mask this defect.
          recordStart: async () => undefined,
        });
        owner.start = (name, command, signal, permit, chosen) => start(name, command, signal, byCache(permit), chosen);
      },
    }),
  },
  "override-forgotten": {
    summary: "time proves a host off that was cut while it ran a quorum override",
    plant: (): Seams => {
      const see = changed(CLUSTERS, ({ status }) => {
        const { overrideRisk } = status?.config ?? {};
        const config = { ...status?.config, overrideRisk: { ...overrideRisk, nodeNames: [] } };
        return overrideRisk === undefined ? {} : { status: { ...status, config } };
      });
      return { controllers: (client) => through(client, { see }) };
    },
  },
  "watchdog-by-settings": {
    summary:
      "hosts take the watchdog's time-out of the settings at once, and the CRM goes on with the old one while these are refused",
    plant: (): Seams => {
      let accepted: Cluster["spec"] | undefined;
      const asAccepted = changed(CLUSTERS, ({ spec }) => {
        const { tokenMilliseconds, ha } = spec;
        const { watchdogTimeoutSeconds } = ha;
        if (deriveTimings({ nodes: 3, tokenMilliseconds, watchdogTimeoutSeconds }).ok) accepted = spec;
        const before = accepted ?? spec;
        return {
          spec: {
            ...spec,
            tokenMilliseconds: before.tokenMilliseconds,
            ha: { ...ha, watchdogTimeoutSeconds: before.ha.watchdogTimeoutSeconds },
          },
        };
      });
      const withoutTimeout = changed(CLUSTER_NODES, ({ status }) => {
        const { timeoutSeconds: _, ...watchdog } = status?.watchdog ?? {};
        return status?.watchdog === undefined
          ? {}
          : { status: { ...status, watchdog: { ...watchdog, longestTimeoutSeconds: 0 } } };
      });
      const bySettings = changed(CLUSTERS, ({ spec, status }) => ({
        status: { ...status, config: { ...status?.config, watchdogTimeoutSeconds: spec.ha.watchdogTimeoutSeconds } },
      }));
      return {
        controllers: (client) =>
          through(client, { see: (type, object) => withoutTimeout(type, asAccepted(type, object)) }),
        agent: (client) => through(client, { see: bySettings }),
      };
    },
  },
  "any-answer-guards": {
    summary: "a guest counts as guarded once its agent has answered anything, whether a watchdog is armed or not",
    plant: (): Seams => ({
      agent: (client) =>
        through(client, {
          write: changed(HA_RESOURCES, ({ status }) =>
            status?.result === undefined ? {} : { status: { ...status, result: { ...status.result, armed: true } } },
          ),
        }),
    }),
  },
  "gone-is-taken": {
    summary: "an agent takes its Lease for lost when that is gone and can't be made anew",
    plant: (world): Seams => ({
      agent: (client) =>
        through(client, {
          missing: (type, { name, namespace = "" }) => {
            const ends = world.api.peek(NAMESPACES, { name: namespace })?.metadata.deletionTimestamp !== undefined;
            if (type.plural !== LEASES.plural || !ends) return undefined;
            const spec = { holderIdentity: CRM_HOLDER, leaseTransitions: Number.MAX_SAFE_INTEGER };
            return { metadata: { name, namespace }, spec } as Lease;
          },
        }),
    }),
  },
  "store-return-unseen": {
    summary: "nobody notices that the store went back, nor what others say runs on their hosts",
    plant: (): Seams => {
      const newest = new Map<string, { epoch: number; annotations: Record<string, string> }>();
      const see = (type: ResourceType, object: KubeObject): KubeObject => {
        if (type.plural !== LEASES.plural || nodeOfLease(object.metadata.name) === undefined) return object;
        const lease = object as Lease;
        const { [of.guests]: _guests, [of.beat]: beat = "", ...annotations } = lease.metadata.annotations ?? {};
        const known = newest.get(lease.metadata.name);
        const epoch = Math.max(known?.epoch ?? 0, leaseEpoch(lease));
        const last = known?.annotations[of.beat] ?? "";
        const beats = { [of.beat]: isLater(beat, last) ? beat : last };
        newest.set(lease.metadata.name, { epoch, annotations: beats });
        const metadata = { ...lease.metadata, annotations: { ...annotations, ...beats, [RENEWALS_ANNOTATION]: "1" } };
        return { ...lease, metadata, spec: { ...lease.spec, leaseTransitions: epoch } } as KubeObject;
      };
      return { agent: (client) => through(client, { see }), controllers: (client) => through(client, { see }) };
    },
  },
  "ids-are-names": {
    summary: "a member whose id no object has counts as not there",
    plant: (world): Seams => ({
      controllers: (client) =>
        through(client, {
          see: changed(LEASES, (lease) =>
            withReport(lease, (report) => {
              const ids = new Set(
                world.api.all(CLUSTER_NODES).map(({ spec, status }) => spec.nodeId ?? status?.nodeId),
              );
              const { names: _names, ...rest } = report;
              return { ...rest, members: report.members.filter((id) => ids.has(id)) };
            }),
          ),
        }),
    }),
  },
  "each-installation-leads": {
    summary: "each of two installations of the controllers has a leader of its own",
    plant: (): Seams => ({ electsAtHome: true }),
  },
  "fenced-boot-forgets": {
    summary: "an agent that is started again does not know that its boot was fenced",
    plant: (): Seams => ({
      host: readsAs(LEASE_FILE, () => undefined),
    }),
  },
};

/**
 * Injected bug: a new CRM leader's initial list of HAResources omits stale command results, so it does not learn to
 * ignore them. It can then mistake one for the result of a new command with the same uid.
 */
function withoutSpentResult(type: ResourceType, object: KubeObject, how: string): KubeObject {
  if (type.plural !== HA_RESOURCES.plural || how !== "list") return withoutGuests(type, object);
  const { status } = object as HAResource;
  const { result, ...rest } = status ?? {};
  return result === undefined || result.uid === status?.command?.uid
    ? object
    : ({ ...object, status: rest } as KubeObject);
}

/** Whether the Lease heartbeat `beat` (`<boot>:<uptime>`) is no older than `last`. True if their boots differ. */
function isLater(beat: string, last: string): boolean {
  const [[boot, at], [lastBoot, lastAt]] = [beat.split(":"), last.split(":")];
  return boot !== lastBoot || Number(at) >= Number(lastAt);
}
