import { CONFIG_PATH, UNIT_NAME } from "../../../agent/keeper/index.ts";
import { CONTACT_AGE_MS, PROOF_AGE_MS, type Watchdog } from "./guarded-host.ts";
import type { Mishap } from "./machine.ts";

/** Something that ends the petting of a watchdog. */
export interface Fault extends Mishap {
  readonly what: string;
  /** The maximum time from the fault to the last pet. Default: 0. */
  readonly petsForMs?: number;
  /** The fault's effect on softdog, which is a kernel timer: it never fires, or is delayed by these milliseconds. */
  readonly softdog?: "never fires" | number;
}

/** Keeps the process id of a unit in `$process`. */
const find = (unit: string) => `process=$(systemctl show --property=MainPID --value ${unit})`;
const SLEEP_SECONDS = 20;

export const FAULTS: readonly Fault[] = [
  // On x86, a panic disables timer interrupts, and so softdog. Guests stop running too.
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

/** The allowance for a watchdog that fires late, part of W in docs/internals/fencing-protocol.md. */
const GRANULARITY_MS = 250;

/** The maximum time from the fault to the reset, or undefined if nothing resets the host. */
export function boundMs(
  { petsForMs = 0, softdog = 0 }: Fault,
  { module, timeoutSeconds }: Watchdog,
): number | undefined {
  const extra = module === "softdog" ? softdog : 0;
  return extra === "never fires" ? undefined : petsForMs + timeoutSeconds * 1000 + GRANULARITY_MS + extra;
}
