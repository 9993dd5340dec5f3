import type { Clock } from "../../../../../lib/clock.ts";
import { QuorateError } from "../../../../../lib/errors.ts";
import { allAre, mirrorToLink, progressOf } from "../migration/mirrors.ts";
import type { MigrationMonitor } from "../migration/monitor.ts";
import type { DiskNode } from "../migration/running.ts";
import { type Convergence, firstCourse, updateConvergence } from "../migration/steering.ts";
import { areWritesLimited, limitWrites } from "../write-limits.ts";
import { syncLinkOf } from "./graph.ts";

const REST_MS = 100;

/**
 * Copies a machine's dirty blocks to its synchronous copy with QEMU mirror jobs, until so few remain that a short pause
 * of the machine suffices to finish. Throttles a guest that writes faster than the jobs copy.
 */
export async function catchUp(
  qmp: MigrationMonitor,
  clock: Clock,
  disks: readonly DiskNode[],
  signal: AbortSignal,
): Promise<void> {
  for (const { node } of disks) await mirrorToLink(qmp, node, true, syncLinkOf(node));
  let course: Convergence | undefined;
  await qmp.until(async () => {
    const now = { atMs: clock.elapsedMs(), sentBytes: 0, diskBytesLeft: 0, memoryBytesLeft: 0 };
    for (const { leftBytes, sentBytes } of await progressOf(qmp, disks)) {
      now.sentBytes += sentBytes;
      now.diskBytesLeft += leftBytes;
    }
    const before = course ?? firstCourse(now);
    course = updateConvergence(before, now, REST_MS);
    if (course.failure !== undefined)
      throw new QuorateError(course.failure, "the copy does not catch up; check the link and the target's storage");
    const isLifted = course.writeLimit > 0 && !(await areWritesLimited(qmp.run));
    if (course.writeLimit !== before.writeLimit || isLifted) await limitWrites(qmp.run, course.writeLimit);
    return course.disksAreClose && allAre(qmp, "ready");
  }, signal);
}
