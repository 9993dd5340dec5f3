import { type Host, installDropIn } from "../../../host/index.ts";
import { mapSettled, PATHS } from "../../../runtime/index.ts";
import { UNIT } from "./shape.ts";

/** Lists the units that must wait for the agent after a boot. Without this file, none is blocked. */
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
 * Keeps a person or systemd from starting service guests after a reboot until the agent is back, since they may have
 * failed over. The blocking drop-ins are installed in advance, because a host may crash. They need no daemon-reload:
 * systemd reads them at the next boot, and checks their paths at each start.
 */
export class StartBar {
  readonly #host: Host;
  /** The units that are already set up to start in this boot, and to wait for the agent after the next. */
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

  /** Lets all service guests start until the host reboots. After a reboot, `units` must wait for the agent. */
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
      // An earlier Quorate release's drop-in would block the unit in this boot too. Replace it, and reload systemd.
      else if (present !== DROP_IN) await installDropIn(host, unit, DROP_IN_NAME, DROP_IN);
    };
    // Write the drop-ins concurrently: each takes two fsyncs, and the LRM handles no command meanwhile.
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
