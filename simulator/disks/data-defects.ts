/** Ways of losing data that this project once had. */
import { DISK_INVENTORIES, GUESTS, HA_RESOURCES, REPLICATION_JOBS } from "../../crds/index.ts";
import { changed } from "../defect-objects.ts";
import { through } from "../seams.ts";
import type { Defect } from "../stage.ts";

const withoutData = changed(HA_RESOURCES, ({ status }) => {
  if (status?.command === undefined) return {};
  const { data: _, ...command } = status.command;
  return { status: { ...status, command } };
});

/** A stopped guest seems to have its data wherever it is bound. */
const boundAsRun = changed(GUESTS, ({ status }) =>
  status?.state === "Stopped" && status.nodeName !== undefined
    ? { status: { ...status, lastNodeName: status.nodeName } }
    : {},
);

/** After their first run. */
const suspended = changed(REPLICATION_JOBS, ({ spec, status }) => ({
  spec: { ...spec, suspend: status?.lastSyncTime !== undefined },
}));

export const DATA_DEFECTS: Readonly<Record<string, Defect>> = {
  "starts-any-data": {
    summary: "an agent starts a guest from whatever it has, and the CRM knows copies only from the status of jobs",
    plant: () => ({
      agent: (client) => through(client, { see: withoutData }),
      controllers: (client) =>
        through(client, {
          see: (type, object) => (type.plural === DISK_INVENTORIES.plural ? undefined : boundAsRun(type, object)),
        }),
    }),
  },
  "copies-are-equal": {
    summary: "a preference decides between copies of different age",
    plant: () => {
      const see = changed(DISK_INVENTORIES, ({ status }) => ({
        status: { ...status, disks: (status?.disks ?? []).map((disk) => ({ ...disk, sequence: 1 })) },
      }));
      return { controllers: (client) => through(client, { see }) };
    },
  },
  "no-last-difference": {
    summary: "a host that stops its guests sends nothing more",
    plant: () => ({ agent: (client) => through(client, { see: suspended }) }),
  },
};
