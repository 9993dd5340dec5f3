import { classify, QuorateError } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { PATHS } from "../../runtime/index.ts";

const TIMEOUT_MS = 10_000;
const UNIT = /^[A-Za-z0-9_][A-Za-z0-9:_.@\\-]{0,240}\.(service|scope)$/;

/**
 * Freezes guests' systemd units after the host was suspended, until it is certain that HA has not restarted the guests
 * on another node. A file lists the frozen units; it survives an agent restart, but not a reboot.
 */
export class UnitFreezer {
  readonly #host: Host;
  readonly #path: string;

  constructor(host: Host, namespace: string) {
    this.#host = host;
    this.#path = `${PATHS.heldPrefix}${namespace}`;
  }

  /** The guests' systemd units that `hold` may have frozen, and that `release` has not thawed yet. */
  async held(): Promise<string[]> {
    const names = (await this.#host.readFile(this.#path))?.toString().split("\n") ?? [];
    return names.filter((name) => UNIT.test(name));
  }

  /** Runs `systemctl freeze` on guests' units. @throws QuorateError NotHeld if any fails; the others stay frozen */
  async hold(units: readonly string[]): Promise<void> {
    const all = [...new Set([...(await this.held()), ...units])].filter((unit) => UNIT.test(unit));
    if (all.length === 0) return;
    // Save the list of units before freezing them: after an agent crash, only listed units are thawed.
    await this.#host.writeFileAtomic(this.#path, all.join("\n"), { mode: 0o600 });
    await this.#each("freeze", all);
  }

  /** Thaws the systemd units that `hold` froze. @throws QuorateError NotReleased: the caller must retry */
  async release(): Promise<void> {
    const units = await this.held();
    if (units.length > 0) await this.#each("thaw", units);
    await this.#host.removeFile(this.#path);
  }

  async #each(verb: "freeze" | "thaw", units: readonly string[]): Promise<void> {
    const results = await Promise.allSettled(
      units.map((unit) =>
        this.#host.run("systemctl", ["--no-ask-password", verb, "--", unit], { timeoutMs: TIMEOUT_MS }),
      ),
    );
    const failed = units.filter((_, i) => results[i]?.status === "rejected");
    // Ignore a failed `systemctl thaw` if the unit is not frozen, as when it has exited meanwhile.
    const still = verb === "freeze" ? failed : await this.#stillFrozen(failed);
    if (still.length === 0) return;
    const why = results.find((one) => one.status === "rejected")?.reason;
    throw new QuorateError(
      verb === "freeze" ? "NotHeld" : "NotReleased",
      `systemd did not ${verb} ${still.join(", ")}: ${classify(why).message}`,
    );
  }

  async #stillFrozen(units: readonly string[]): Promise<string[]> {
    const results = await Promise.all(
      units.map((unit) =>
        this.#host.run("systemctl", ["show", "--property=FreezerState", "--value", "--", unit], {
          timeoutMs: TIMEOUT_MS,
        }),
      ),
    );
    return units.filter((_, i) => results[i]?.stdout.trim() !== "running");
  }
}
