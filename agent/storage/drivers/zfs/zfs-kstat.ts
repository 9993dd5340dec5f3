/** Reads a pool's state and transaction groups from /proc/spl/kstat, without starting a process. */
import type { Host } from "../../../host/index.ts";

interface TransactionGroup {
  /** The transaction group's number and birth time. The time keeps ids unique across pool imports. */
  readonly id: string;
  readonly isEmpty: boolean;
}

/** Reads one of a pool's kstat files. Returns "" if it cannot be read. */
export async function readKstat(host: Host, pool: string, name: "state" | "txgs"): Promise<string> {
  return String((await host.readFile(`/proc/spl/kstat/zfs/${pool}/${name}`).catch(() => undefined)) ?? "").trim();
}

/** The pool's last committed transaction groups, oldest first. The ZFS parameter `zfs_txg_history` limits how many. */
export async function committedGroups(host: Host, pool: string): Promise<TransactionGroup[]> {
  const rows = (await readKstat(host, pool, "txgs")).split("\n").map((line) => line.trim().split(/\s+/));
  const header = rows.findIndex((row) => row.slice(0, 6).join() === "txg,birth,state,ndirty,nread,nwritten");
  const groups = header < 0 ? [] : rows.slice(header + 1);
  return groups
    .slice(0, groups.findLastIndex(([, , state]) => state === "C") + 1)
    .map(([txg, birth, state, dirty, , written], i) => ({
      id: `${txg} ${birth}`,
      isEmpty: state === "C" && dirty === "0" && written === "0" && Number(txg) === Number(groups[i - 1]?.[0]) + 1,
    }));
}

/** Whether transaction groups were committed after the group `id`, and none of them wrote anything. */
export function areEmptyAfter(groups: readonly TransactionGroup[], id: string | undefined): boolean {
  const at = groups.findIndex((group) => group.id === id);
  return at >= 0 && at < groups.length - 1 && groups.slice(at + 1).every(({ isEmpty }) => isEmpty);
}
