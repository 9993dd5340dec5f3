/** Deliberate bugs in live migration, to test that the simulator detects them. */
import type { Seams } from "../seams.ts";
import type { Defect } from "../stage.ts";

/** Injects a bug by altering the files in which a host persists the phase of each live migration. */
function marksAs(change: (text: string) => string): Seams {
  return {
    host: (host) =>
      new Proxy(host, {
        get: (target, name) =>
          name === "writeFileAtomic"
            ? (path: string, data: string, how: never) =>
                target.writeFileAtomic(path, path.includes("/moves/") ? change(data) : data, how)
            : (Reflect.get(target, name)?.bind?.(target) ?? Reflect.get(target, name)),
      }),
  };
}

export const LIVE_DEFECTS: Readonly<Record<string, Defect>> = {
  "handover-not-durable": {
    summary: "the source of a live migration keeps its point of no return only in memory",
    plant: () => marksAs((text) => text.replace("HandedOver", "Sending")),
  },
  "complete-not-durable": {
    summary: "the target of a live migration forgets that it has everything",
    plant: () => marksAs((text) => text.replace("Complete", "Incoming")),
  },
};
