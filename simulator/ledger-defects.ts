/** Deliberate bugs that erase parts of a host's ledger: the local record by which it detects an etcd restore. */
import { PATHS } from "../agent/runtime/index.ts";
import { CLUSTER_NODES, GUESTS, LEDGER_ANNOTATION, type LedgerEntry } from "../crds/index.ts";
import { changed } from "./defect-objects.ts";
import { readsAs, type Seams, through } from "./seams.ts";
import type { Defect, Stage } from "./stage.ts";

export const LEDGER_DEFECTS: Readonly<Record<string, Defect>> = {
  "ledger-forgotten": {
    summary: "a host forgets its ledger at boot, and trusts the objects without a majority",
    plant: () => ({
      host: readsAs(PATHS.ledger, () => undefined),
      agent: (client, node) => {
        const see = changed(CLUSTER_NODES, ({ metadata, status }) =>
          metadata.name === node ? {} : { status: { ...status, votes: 0 } },
        );
        return through(client, { see });
      },
    }),
  },
  "mirror-forgotten": {
    summary: "after a boot, a host knows of a mirror only from the snapshots on its disks",
    needs: "sites",
    plant: () => forgets("mirrorId"),
  },
  "runs-forgotten": {
    summary: "after a boot, a host does not know where guests ran last",
    needs: "disks",
    plant: () => forgets("run"),
  },
  "copy-counts-as-run": {
    summary: "after a restore of etcd, a guest's former host records a new run for its copy, and no ledger objects",
    needs: "disks",
    plant: (world) => ({
      agent: (client, node) => through(client, { write: withRunOfCopy(world, node) }),
      ledger: (ledger) => {
        const annotations = ledger.annotations.bind(ledger);
        ledger.annotations = () => ({ ...annotations(), [LEDGER_ANNOTATION]: "[]" });
        ledger.isAheadOf = () => false;
      },
    }),
  },
};

/** Injected bug: a host's ledger loses `field`, and also its Lease renewal count, which reveals etcd restores too. */
function forgets(field: keyof LedgerEntry): Seams {
  const reviver = (key: string, value: unknown) => (key === field ? undefined : key === "renewals" ? 0 : value);
  return { host: readsAs(PATHS.ledger, (text) => JSON.stringify(JSON.parse(text, reviver))) };
}

function withRunOfCopy({ disks }: Stage, node: string) {
  return changed(GUESTS, ({ metadata, status }) => {
    const [id] = disks.writers.get(metadata.name)?.volumes ?? [];
    const { replicaOf, snapshots = [] } = (id && disks.at(node).find(id)) ?? {};
    const onCopy = Math.max(0, ...snapshots.map(({ stamp }) => stamp?.run ?? 0));
    if (replicaOf === undefined || status?.run === undefined || onCopy <= status.run.number) return {};
    return { status: { ...status, run: { ...status.run, number: onCopy + 1 } } };
  });
}
