/** The faults to inject during a storage move. `$source` stands for the guest's host, `$target` for one with a copy. */
import { type LiveFault, liveFaults } from "../live/faults.ts";
import type { Op } from "../scenario.ts";

/** The faults that can interrupt the guest's storage move, by description. @param other a node to migrate it to */
export function moveFaults(service: string, other: string): Record<string, LiveFault> {
  const migrate = (mode: string): Op => ({ op: "service.move", service, target: other, mode });
  const general = Object.entries(liveFaults(service)).filter(([name]) => !/Migration|disarmed|next record/.test(name));
  const fill = (node: string) => ({ ops: [{ op: "pool.fill", node }], ends: [{ op: "pool.mend", node }], seconds: 20 });
  return {
    ...Object.fromEntries(general),
    "the source's pools fill up": { ...fill("$source"), boots: true },
    "the target's pools fill up": fill("$target"),
    "the guest fails": { ops: [{ op: "guest.kill", service, node: "$source" }], boots: true },
    "the guest is started": { ops: [{ op: "service.want", service, state: "started" }] },
    "the guest is migrated live": { ops: [migrate("live")] },
    "the guest is relocated": { ops: [migrate("restart")], boots: true },
    "a snapshot is taken": { ops: [{ op: "snapshot.take", service }] },
    "a volume is added": { ops: [{ op: "volume.add", service }] },
    "the volumes grow": { ops: [{ op: "volume.grow", service }] },
    "the edit is reverted": { ops: [{ op: "volume.move", service, storage: "tank" }] },
  };
}
