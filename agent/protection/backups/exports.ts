/**
 * Exports of a cluster's objects in a restic repository. Every later release must read them;
 * docs/reference/backup-format.md describes them.
 */
import { type BackupPolicy, isKeptAfterChange, retained } from "../../../crds/index.ts";
import type { ResticSnapshot } from "./format.ts";
import type { Restic } from "./restic.ts";

/** The restic tag of exported cluster objects. Not `quorate`, or they would be listed as guests' backups. */
const TAG = "quorate-export";
const FORMAT = "format=1";
export const EXPORT_FILE = "export.yaml";

export interface StoredExport {
  readonly id: string;
  readonly timeMs: number;
  /** The exported Cluster's original uid, which it keeps as its identity after a recovery from an export. */
  readonly cluster: string;
  /** The Cluster's `metadata.uid`, which distinguishes clusters that were recovered from the same export. */
  readonly instance?: string | undefined;
}

export interface ExportOrder extends Omit<StoredExport, "id"> {
  readonly namespace: string;
  readonly text: string;
  /** A staging folder on the host, used by this export only. */
  readonly folder: string;
}

export async function saveExport(restic: Restic, order: ExportOrder): Promise<void> {
  const { namespace, cluster, instance, timeMs, text, folder } = order;
  const { host } = restic;
  const time = new Date(timeMs).toISOString().slice(0, 19).replace("T", " ");
  const label = [`--host=${namespace}`, `--tag=${TAG},${FORMAT},cluster=${cluster}`, `--time=${time}`];
  if (instance !== undefined) label.push(`--tag=instance=${instance}`);
  try {
    await host.folders.make(folder, 0o700);
    await host.writeFileAtomic(`${folder}/${EXPORT_FILE}`, text, { mode: 0o600, untilReset: true });
    await restic.run(["backup", "--json", "--no-scan", "--force", ...label, EXPORT_FILE], { folder });
  } finally {
    await host.folders.remove(folder);
  }
}

/** The exports of a namespace, oldest first. */
export async function listExports(restic: Restic, namespace: string): Promise<StoredExport[]> {
  const args = ["snapshots", "--no-lock", "--json", `--host=${namespace}`, `--tag=${TAG},${FORMAT}`];
  return (JSON.parse(await restic.run(args)) as ResticSnapshot[])
    .map(({ id, time, tags = [] }) => ({
      id,
      timeMs: Date.parse(time),
      cluster: tags.find((tag) => tag.startsWith("cluster="))?.slice("cluster=".length) ?? "",
      instance: tags.find((tag) => tag.startsWith("instance="))?.slice("instance=".length),
    }))
    .sort((a, b) => a.timeMs - b.timeMs);
}

/** The saved exports of one cluster's objects that no BackupPolicy retains. Never includes the newest. Pure. */
export function expiredExports(
  stored: readonly StoredExport[],
  cluster: string | undefined,
  policies: readonly BackupPolicy[],
  wallMs: number,
): StoredExport[] {
  if (policies.length === 0) return [];
  const own = stored.filter((each) => each.cluster === cluster);
  const kept = policies.map(({ spec: { retention, timeZone } }) =>
    retention === undefined ? new Set(own) : retained(own, ({ timeMs }) => timeMs, retention, timeZone, wallMs),
  );
  const isDelayed = ({ timeMs }: StoredExport) => policies.some((policy) => isKeptAfterChange(policy, timeMs, wallMs));
  return own.filter((each) => kept.every((set) => !set.has(each)) && !isDelayed(each));
}
