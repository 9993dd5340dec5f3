/** The faults to inject during synchronous replication. */
import { type LiveFault, liveFaults } from "../live/faults.ts";

export function syncFaults(service: string): Record<string, LiveFault> {
  const ofPool = (op: string) => ({
    ops: [{ op, node: "$target" }],
    ends: [{ op: "pool.mend", node: "$target" }],
    seconds: 40,
  });
  return {
    ...Object.fromEntries(Object.entries(liveFaults(service)).filter(([name]) => !/Migration|disarmed/.test(name))),
    "the target is full": ofPool("pool.fill"),
    "the target's pool hangs": ofPool("pool.suspend"),
    "the guest panics": { ops: [{ op: "guest.panic", service, node: "$source" }] },
    "answers of the API server are late or lost": {
      ops: [{ op: "api.ails", nodes: ["$source"], controllers: false, delay_ms: 800, answers_lost: 0.6 }],
      ends: [{ op: "api.ails" }],
      seconds: 20,
    },
  };
}
