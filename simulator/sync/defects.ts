/** Deliberate bugs in synchronous replication, to test that the simulator detects them. */
import type { Defect } from "../stage.ts";
import type { SyncLinks } from "./links.ts";

function ofLinks(summary: string, defect: SyncLinks["defect"]): Defect {
  return {
    summary,
    plant: ({ disks }) => {
      disks.sync.defect = defect;
      return {};
    },
  };
}

export const SYNC_DEFECTS: Readonly<Record<string, Defect>> = {
  "sync-records-after-resume": ofLinks("a guest continues alone before that is on record", "resumes"),
  "sync-reconnects": ofLinks("a synchronous target that has rebooted is connected again", "reconnects"),
  "sync-skips-flush": ofLinks("flushes do not reach the synchronous target", "unflushed"),
};
