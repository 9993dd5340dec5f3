/**
 * A fallback for a watchdog that fires late or never: the keeper resets the host itself. This code only reads the
 * keeper's status, and never affects petting. Fencing does not rely on it, because the keeper may be dead.
 */
import { readlinkSync, writeFileSync } from "node:fs";
import type { Logger } from "../../../lib/log.ts";
import type { Keeper } from "../keeper.ts";
import type { KeeperStatus } from "../protocol.ts";

export interface SelfResetParts {
  readonly keeper: Pick<Keeper, "handle">;
  readonly sleep: (ms: number) => Promise<void>;
  readonly reset: () => void;
  readonly log: Logger;
}

/** Poll interval while the watchdog is not counting down. Shorter than any watchdog timeout. */
const IDLE_MS = 2000;
/** The kernel gives its initial PID namespace this fixed number. */
const INITIAL_PID_NAMESPACE = "pid:[4026531836]";

/**
 * How long after the last pet the keeper itself resets the host: later than the watchdog should have fired, but before
 * the CRM considers the host fenced.
 */
function selfResetMs(timeoutSeconds: number): number {
  return timeoutSeconds * 1020 + 260;
}

/** Resets the host if the watchdog should have fired but has not. Runs until the process exits. */
export async function resetWhenOverdue({ keeper, sleep, reset, log }: SelfResetParts): Promise<never> {
  for (;;) {
    // `petAgeMs` is absent while the watchdog is closed, and until a restarted keeper's first pet.
    const { petAgeMs, timeoutSeconds } = (await keeper.handle({ op: "status" })) as KeeperStatus;
    const isCounting = petAgeMs !== undefined && timeoutSeconds !== undefined;
    const leftMs = isCounting ? selfResetMs(timeoutSeconds) - petAgeMs : IDLE_MS;
    if (leftMs <= 0) {
      log.fatal({ petAgeMs, timeoutSeconds }, "the watchdog has not fired: resetting the host");
      try {
        reset();
      } catch (error) {
        log.error({ error: String(error) }, "the host could not be reset");
      }
    }
    await sleep(leftMs > 0 ? leftMs : IDLE_MS);
  }
}

/**
 * Resets the machine at once. reboot(2) is unsuitable: it stops the watchdog first, and guests keep running while it
 * shuts the devices down.
 * @throws Error in a container, whose kernel belongs to another machine
 */
export function resetMachine(proc = "/proc"): void {
  if (readlinkSync(`${proc}/self/ns/pid`) !== INITIAL_PID_NAMESPACE)
    throw new Error("this host is a container, so only its watchdog can reset it");
  writeFileSync(`${proc}/sysrq-trigger`, "b");
}
