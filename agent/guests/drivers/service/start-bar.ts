import { type Host, installDropIn } from "../../../host/index.ts";
import { mapSettled, PATHS } from "../../../runtime/index.ts";
import { UNIT } from "./shape.ts";

/** A file that lists the service guests' units that must wait for the agent after a reboot. */
const FILE = PATHS.startBar;
/** While this file exists, service guests may start. The agent creates it after a boot; a shutdown removes it. */
const LIFTED = PATHS.startBarLifted;
const WRITES_AT_ONCE = 16;
const DROP_IN_NAME = "quorate-waiting-for-agent";
const DROP_IN = `# Written by Quorate. After a reboot this guest may run on another host, until the agent is back.
[Unit]
AssertPathExists=|${LIFTED}
AssertPathExists=|!${FILE}
`;

/**
 * Blocks service guests from starting after a reboot until the agent is back, since they may have failed over. Each
 * unit gets a systemd drop-in with `AssertPathExists`, in advance, because the host may crash. No daemon-reload is
 * needed: systemd reads the drop-in at the next boot.
 */
export class StartBar {
  readonly #host: Host;
  /** The units of the last successful `lift`, so that repeating the call writes no files. */
  #lifted: readonly string[] | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Keeps these service units, and all that were registered earlier, from starting until `lift` is called. */
  async set(units: readonly string[]): Promise<void> {
    this.#lifted = undefined;
    await this.#cover([...(await this.#covered()), ...units]);
    await this.#host.removeFile(LIFTED);
  }

  /** Lets all service guests start. @param units the units that must wait for the agent again after a reboot */
  async lift(units: readonly string[]): Promise<void> {
    if (this.#lifted?.join() === units.join()) return;
    const inPlace = this.#lifted;
    this.#lifted = undefined;
    if (units.length > 0) await this.#host.writeFileAtomic(LIFTED, "", { mode: 0o644, untilReset: true });
    await this.#cover(units, inPlace);
    this.#lifted = units;
  }

  async #cover(given: readonly string[], inPlace: readonly string[] = []): Promise<void> {
    const host = this.#host;
    const units = [...new Set(given)].filter((unit) => UNIT.test(unit));
    for (const unit of await this.#covered()) if (!units.includes(unit)) await host.removeFile(dropInOf(unit));
    if (units.length === 0) return host.removeFile(FILE);
    await host.writeFileAtomic(FILE, `${units.join("\n")}\n`, { mode: 0o644 });
    const install = async (unit: string) => {
      const present = (await host.readFile(dropInOf(unit)))?.toString();
      if (present === undefined) await host.writeFileAtomic(dropInOf(unit), DROP_IN, { mode: 0o644 });
      // Update a systemd drop-in from an older Quorate release, which would block the service even after `lift`.
      else if (present !== DROP_IN) await installDropIn(host, unit, DROP_IN_NAME, DROP_IN);
    };
    // Write the systemd drop-ins concurrently: each takes two fsyncs, and the LRM's loop waits for all of them.
    const added = units.filter((unit) => !inPlace.includes(unit));
    while (added.length > 0) await mapSettled(added.splice(0, WRITES_AT_ONCE), install);
  }

  async #covered(): Promise<string[]> {
    const lines = String((await this.#host.readFile(FILE)) ?? "").split("\n");
    return lines.filter((unit) => UNIT.test(unit));
  }
}

function dropInOf(unit: string): string {
  return `/etc/systemd/system/${unit}.d/${DROP_IN_NAME}.conf`;
}
