import type { Clock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import type { Host } from "../../../host/index.ts";
import type { GuestFault, GuestKey } from "../driver.ts";
import { guestId, invalid, unitOf as machineUnit, runtimeFolder } from "../names.ts";
import { HostUnits, hasEnded } from "../units.ts";
import { pollUntil } from "./answer-within.ts";
import { logTail } from "./runtime-folder.ts";

/** swtpm's socket in the machine's runtime folder. */
export const TPM_SOCKET = "tpm.sock";
const WITHIN_MS = 15_000;

/** Runs each machine's TPM emulator, swtpm, in its own systemd unit, sandboxed like the machine's QEMU. */
export class Tpms {
  readonly #host: Host;
  readonly #units: HostUnits;
  readonly #clock: Clock;

  constructor(host: Host, clock: Clock) {
    this.#host = host;
    this.#units = new HostUnits(host);
    this.#clock = clock;
  }

  /**
   * Starts swtpm, and resolves when QEMU can connect. swtpm exits when that connection closes.
   * @param state the file or device that holds the TPM state
   */
  async start(key: GuestKey, state: string, prefix: readonly string[], properties: readonly string[]): Promise<void> {
    if (state.includes(",")) throw invalid(`swtpm cannot open ${state}; use a storage without a comma in its path`);
    const folder = runtimeFolder(key);
    const options = ["--tpmstate", `backend-uri=file://${state}`, "--ctrl", `type=unixio,path=${TPM_SOCKET}`];
    // systemd stops units in reverse order, so `Before=` keeps the TPM running until its machine has shut down.
    const own = [`Before=${machineUnit(key)}`, "CollectMode=inactive-or-failed"];
    await this.#units.start({
      name: unitOf(key),
      description: `TPM of Quorate guest ${guestId(key)}`,
      folder,
      log: "tpm.log",
      properties: [...properties, ...own],
      command: [...prefix, "swtpm", "socket", "--tpm2", "--terminate", ...options],
    });
    const listens = async () => (await this.#host.folders.list(folder)).includes(TPM_SOCKET);
    await pollUntil(this.#clock, async () => (await listens()) || (await this.#hasEnded(key)), WITHIN_MS);
    if (await listens()) return;
    const lastLog = await logTail(this.#host, key, "tpm.log");
    throw new QuorateError("StartFailed", `guest "${key.name}": its TPM (swtpm) does not start: ${lastLog}`);
  }

  /** Kills swtpm, and resolves once it has exited and so closed its volume. */
  async stop(key: GuestKey): Promise<void> {
    if (await this.#hasEnded(key)) return;
    await this.#units.kill(unitOf(key), "SIGKILL");
    if (await pollUntil(this.#clock, () => this.#hasEnded(key), WITHIN_MS)) return;
    throw new QuorateError("StopFailed", `the TPM of guest "${key.name}" does not end; it may wait for a disk`);
  }

  async fault(key: GuestKey): Promise<GuestFault | undefined> {
    if (!(await this.#hasEnded(key))) return undefined;
    return { reason: "TPMLost", message: `its TPM (${unitOf(key)}) has ended; restart the guest` };
  }

  async #hasEnded(key: GuestKey): Promise<boolean> {
    return hasEnded(await this.#units.status(unitOf(key)));
  }
}

function unitOf(key: GuestKey): string {
  return `quorate-tpm-${guestId(key)}.service`;
}
