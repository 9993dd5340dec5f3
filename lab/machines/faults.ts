import { CONFIG_PATH, UNIT_NAME } from "../../keeper/index.ts";
import { CONTACT_AGE_MS, PROOF_AGE_MS, type Watchdog } from "./guarded-host.ts";
import type { Mishap } from "./machine.ts";

/** Something that ends the petting of a watchdog. */
export interface Fault extends Mishap {
  readonly what: string;
  /** The last pet comes at most so long after the fault [0]. */
  readonly petsForMs?: number;
  /**
   * What else happens to softdog, a timer of the kernel that fails here: it never fires, or stands still for so many
   * milliseconds.
   */
  readonly softdog?: "never fires" | number;
}

/** Keeps the process id of a unit in `$process`. */
const find = (unit: string) => `process=$(systemctl show --property=MainPID --value ${unit})`;
const SLEEP_SECONDS = 20;

export const FAULTS: readonly Fault[] = [
  // On x86, a panic switches off the timer interrupts of its processor, and softdog with them. Nothing runs any more
  // then, guests neither.
  { what: "kernel panic", cause: "echo c >/proc/sysrq-trigger", softdog: "never fires" },
  {
    what: "kernel panic with sysctl kernel.panic=5",
    prepare: "echo 5 >/proc/sys/kernel/panic",
    cause: "echo c >/proc/sysrq-trigger",
  },
  { what: "processor hangs with interrupts off", cause: "hang", softdog: "never fires" },
  {
    what: "keeper killed, and cannot start again",
    prepare: `${find(UNIT_NAME)}; rm ${CONFIG_PATH}`,
    cause: "kill -KILL $process",
  },
  { what: "corosync killed", prepare: find("corosync"), cause: "kill -KILL $process", petsForMs: PROOF_AGE_MS },
  { what: "cable cut", cause: "ip -n others link set eth0 down", petsForMs: CONTACT_AGE_MS + PROOF_AGE_MS },
  {
    what: `host asleep for ${SLEEP_SECONDS} s`,
    cause: `rtcwake --mode freeze --seconds ${SLEEP_SECONDS}`,
    softdog: SLEEP_SECONDS * 1000,
  },
];

/** What W has beyond the time-out (docs/internals/fencing-protocol.md). */
const GRANULARITY_MS = 250;

/** From the fault to the reset, at most. Undefined: nothing resets the host. */
export function boundMs(
  { petsForMs = 0, softdog = 0 }: Fault,
  { module, timeoutSeconds }: Watchdog,
): number | undefined {
  const extra = module === "softdog" ? softdog : 0;
  return extra === "never fires" ? undefined : petsForMs + timeoutSeconds * 1000 + GRANULARITY_MS + extra;
}
