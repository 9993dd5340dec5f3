/** Deliberate bugs that disable the safeguards against data loss, to test that the simulator detects the loss. */
import {
  CLUSTERS,
  DISK_INVENTORIES,
  type DiskReport,
  GUESTS,
  HA_RESOURCES,
  REPLICATION_JOBS,
} from "../../crds/index.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { NAMESPACE } from "../cluster-objects.ts";
import { changed } from "../defect-objects.ts";
import { type Seams, through } from "../seams.ts";
import type { Defect } from "../stage.ts";

const withoutData = changed(HA_RESOURCES, ({ status }) => {
  if (status?.command === undefined) return {};
  const { data: _, ...command } = status.command;
  return { status: { ...status, command } };
});

/** Injected bug: a Guest appears to have last run, and so to have its newest data, on whichever node it is bound to. */
const boundAsRun = changed(GUESTS, ({ status }) =>
  status?.nodeName === undefined ? {} : { status: { ...status, lastNodeName: status.nodeName } },
);

/** Injected bug: ReplicationJobs appear suspended after their first run. */
const suspended = changed(REPLICATION_JOBS, ({ spec, status }) => ({
  spec: { ...spec, suspend: status?.lastSyncTime !== undefined },
}));

/** Falsifies the disk reports that the controllers read. */
function reported(change: (disks: readonly DiskReport[], node: string) => readonly DiskReport[]): Seams {
  const see = changed(DISK_INVENTORIES, ({ metadata, status }) => ({
    status: { ...status, disks: change(status?.disks ?? [], metadata.name) },
  }));
  return { controllers: (client) => through(client, { see }) };
}

export const DATA_DEFECTS: Readonly<Record<string, Defect>> = {
  "removes-unchecked": {
    summary: "the copies of a deleted job are removed although the source has lost its disk",
    plant: ({ disks }) => ({
      target: (target, source) => ({
        ...target,
        describe: async (volumes) =>
          (await target.describe(volumes)).map((state) =>
            disks.at(source).find(state.id) === undefined ? { id: state.id, exists: false, versions: [] } : state,
          ),
      }),
    }),
  },
  "lost-writes-expire": {
    summary: "the recovery points of a failover expire like all others, although nobody has set a limit for them",
    plant: () => {
      const see = changed(CLUSTERS, ({ spec, spec: { recoveryPoints: limits } }) => ({
        spec: { ...spec, recoveryPoints: { ...limits, lostWritesMaxAgeDays: limits.maxAgeDays } },
      }));
      return { agent: (client) => through(client, { see }) };
    },
  },
  "starts-any-data": {
    summary: "a guest is started, or moved, from whatever the node has that it is bound to",
    plant: () => ({
      agent: (client) => through(client, { see: withoutData }),
      controllers: (client) => through(client, { see: boundAsRun }),
    }),
  },
  "copies-are-equal": {
    summary: "a preference decides between copies of different age",
    plant: () => reported((disks) => disks.map((disk) => ({ ...disk, sequence: 1 }))),
  },
  "left-disk-unknown": {
    summary: "the CRM does not know of the disk that a guest leaves behind, and no job runs after the move",
    plant: ({ api }) => {
      const ranThere = new Set<string>();
      const hasLeft = (name: string) => {
        const guest = api.peek(GUESTS, { namespace: NAMESPACE, name });
        return guest?.status?.nodeName !== guest?.spec.initialNodeName;
      };
      const see = changed(REPLICATION_JOBS, ({ spec }) => ({ spec: { ...spec, suspend: hasLeft(spec.guestName) } }));
      const controllers = reported((disks, node) => {
        const runOf = ({ vmid, run }: DiskReport) => `${node} ${vmid} ${run}`;
        for (const disk of disks) if (disk.role === "Own") ranThere.add(runOf(disk));
        return disks.filter((disk) => !ranThere.has(runOf(disk)));
      });
      return { ...controllers, agent: (client) => through(client, { see }) };
    },
  },
  "last-difference-unknown": {
    summary: "the CRM does not hear who got the last difference",
    plant: () => {
      const before = new Map<string, readonly DiskReport[]>();
      return reported((disks, node) => {
        if (!disks.some(({ role, final }) => role === "Copy" && final === true)) before.set(node, disks);
        return before.get(node) ?? disks;
      });
    },
  },
  "copy-seems-newer": {
    summary: "a copy is older than the CRM believes",
    plant: ({ clock }) =>
      reported((disks) => disks.map((disk) => ({ ...disk, dataTime: rfc3339(clock.wallMs() + 30_000) }))),
  },
  "no-last-difference": {
    summary: "a host that stops its guests sends nothing more",
    plant: () => ({ agent: (client) => through(client, { see: suspended }) }),
  },
};
