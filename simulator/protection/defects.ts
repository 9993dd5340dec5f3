/** Deliberate bugs, for testing the simulator: a status claims data that the disks lack, or temporary disks remain. */
import { DISK_INVENTORIES, DRILL_LABEL, GUEST_SNAPSHOTS, GUESTS } from "../../crds/index.ts";
import { changed } from "../defect-objects.ts";
import { through } from "../seams.ts";
import type { Defect } from "../stage.ts";

export const STATUS_DEFECTS: Readonly<Record<string, Defect>> = {
  "backup-reuses-pieces": {
    summary: "a backup takes the data of a disk from the earlier backup, although they have changed",
    plant: () => ({
      host: (host) => {
        const { pieces } = host;
        const openReader: NonNullable<typeof pieces>["openReader"] = async (disk, folder) => {
          const first = (await host.readFile(`${disk}.first`)) ?? (await host.readFile(disk)) ?? "";
          await host.writeFileAtomic(`${disk}.first`, first, { mode: 0o600 });
          return (pieces as NonNullable<typeof pieces>).openReader(`${disk}.first`, folder);
        };
        return Object.assign(host, { pieces: { ...pieces, openReader } });
      },
    }),
  },
  "restores-one-volume": {
    summary: "the restore of a snapshot succeeds after its first volume",
    plant: () => {
      const see = changed(GUEST_SNAPSHOTS, ({ spec, status }) =>
        spec.restoreRequest === undefined ? {} : { status: { ...status, volumes: status?.volumes?.slice(0, 1) } },
      );
      return { agent: (client) => through(client, { see }) };
    },
  },
  "copy-seems-fresh": {
    summary: "the CRM takes each copy for as new as the guest's own disks",
    plant: () => {
      const see = changed(DISK_INVENTORIES, ({ status }) => ({
        status: { ...status, disks: status?.disks?.map((disk) => ({ ...disk, final: true })) },
      }));
      return { controllers: (client) => through(client, { see }) };
    },
  },
  "drill-keeps-disks": {
    summary: "the agent takes the clone of a drill for an ordinary one, whose disks stay",
    plant: () => {
      const see = changed(GUESTS, ({ metadata }) => {
        const { [DRILL_LABEL]: _, ...labels } = metadata.labels ?? {};
        return { metadata: { ...metadata, labels } };
      });
      return { agent: (client) => through(client, { see }) };
    },
  },
};
