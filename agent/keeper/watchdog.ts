import { attempt } from "./attempt.ts";
import { type KeeperConfig, shortestUsableTimeoutMs } from "./config.ts";
import type { DescriptorStore } from "./descriptor-store.ts";
import type { OpenWatchdog, WatchdogDevice, WatchdogFacts } from "./device.ts";
import { Refused } from "./protocol.ts";

/**
 * Operates the watchdog device for the Keeper, and has systemd hold a copy of its descriptor. `open`, `setTimeout`,
 * `pet` and `abandon` all restart the watchdog's timer.
 */
export class Watchdog {
  readonly #device: WatchdogDevice;
  readonly #store: DescriptorStore;
  readonly #config: KeeperConfig;
  #open: OpenWatchdog | undefined;
  #isHeld = false;
  #isClosing = false;
  #timeoutSeconds: number | undefined;
  #unfitness: Refused | undefined;
  #petAtMs: number | undefined;

  constructor(device: WatchdogDevice, store: DescriptorStore, config: KeeperConfig) {
    this.#device = device;
    this.#store = store;
    this.#config = config;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Whether systemd holds a copy of the descriptor, so that the device stays open if this process exits. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** The watchdog is being disarmed, so nothing else may touch the device. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** The timeout read back from the open device. */
  get timeoutSeconds(): number | undefined {
    return this.#timeoutSeconds;
  }

  /** Why the open device cannot be trusted to reset the host. Undefined if it passed the checks of `setTimeout`. */
  get unfitness(): Refused | undefined {
    return this.#unfitness;
  }

  /** When this process last petted the device that is open now. */
  get petAtMs(): number | undefined {
    return this.#petAtMs;
  }

  facts(): WatchdogFacts {
    return this.#open?.facts() ?? this.#device.facts();
  }

  /** Reuses the watchdog descriptor that systemd kept from an earlier keeper, without restarting the timer. */
  adopt(): void {
    if (this.#store.inherited === undefined) return;
    this.#open = this.#device.adopt(this.#store.inherited);
    this.#isHeld = true;
  }

  /** Opens the device if necessary, and passes a copy of the descriptor to systemd. @throws Error */
  open(): void {
    if (this.#open !== undefined) return;
    this.#open = this.#device.open();
    if (!this.#store.available) return;
    this.#store.hold(this.#open.fd);
    this.#isHeld = true;
  }

  /** Sets the watchdog's timeout, reads it back, and checks that the device can be trusted to reset the host. */
  setTimeout(): void {
    const granted = this.#opened().setTimeout(this.#config.timeoutSeconds);
    // The IB700 watchdog counts in steps of two seconds, but reports the unrounded timeout.
    const step = this.facts().identity?.startsWith("IB700") === true ? 2 : 1;
    this.#timeoutSeconds = granted === undefined ? undefined : step * Math.ceil(granted / step);
    this.#unfitness = unfitness(this.#config, this.#timeoutSeconds, this.facts());
  }

  /** Restarts the watchdog's timer. @throws Error */
  pet(nowMs: number): void {
    this.#opened().pet();
    this.#petAtMs = nowMs;
  }

  /**
   * Disarms the watchdog and verifies that it stopped.
   * @param closed called on success, before the device can be opened again
   * @throws Refused if the watchdog is still active
   */
  async close(closed: () => void): Promise<void> {
    const notClosed = (why: string) =>
      new Refused("WatchdogNotClosed", `${this.#config.device} ${why}; the keeper keeps petting it`);
    this.#isClosing = true;
    try {
      const isInactive = await this.#opened().magicClose(() => this.#store.drop());
      this.#forget();
      if (!isInactive) throw notClosed("was closed with the magic letter and is still active");
      closed();
    } catch (error) {
      if (error instanceof Refused) throw error;
      throw notClosed(`could not be closed: ${error instanceof Error ? error.message : error}`);
    } finally {
      this.#isClosing = false;
    }
  }

  /** Closes the device without writing the disarming "V". Used if the device is gone, or "V" was already written. */
  abandon(): void {
    attempt(() => {
      this.#store.drop();
      this.#open?.abandon();
    });
    this.#forget();
  }

  #opened(): OpenWatchdog {
    if (this.#open === undefined) throw new Error(`${this.#config.device} is not open`);
    return this.#open;
  }

  #forget(): void {
    this.#open = undefined;
    this.#isHeld = false;
    this.#timeoutSeconds = undefined;
    this.#unfitness = undefined;
    this.#petAtMs = undefined;
  }
}

function unfitness(
  config: KeeperConfig,
  actual: number | undefined,
  { magicClose, pretimeoutSeconds = 0, resets }: WatchdogFacts,
): Refused | undefined {
  const { device, timeoutSeconds: asked } = config;
  const unfit = (reason: string, problem: string, more: string) => new Refused(reason, `${device} ${problem}; ${more}`);
  if (actual === undefined) {
    const why = "it is no watchdog, or one without WDIOC_GETTIMEOUT";
    return unfit("WatchdogTimeoutUnknown", "does not report its timeout", why);
  }
  if (actual > asked) {
    const remedy = `fencing waits no longer than that: set the Cluster's spec.ha.watchdogTimeoutSeconds to ${actual}`;
    return unfit("WatchdogTimeoutMismatch", `has a time-out of ${actual} s and does not take ${asked} s`, remedy);
  }
  if ((actual - pretimeoutSeconds) * 1000 < shortestUsableTimeoutMs(config)) {
    const early = pretimeoutSeconds
      ? `, and a pretimeout ${pretimeoutSeconds} s before it that cannot be disabled`
      : "";
    const why = `a healthy host needs up to ${shortestUsableTimeoutMs(config)} ms from pet to pet`;
    return unfit("WatchdogTimeoutTooShort", `has a time-out of ${actual} s${early}`, why);
  }
  if (resets === false) {
    const remedy = "load ipmi_watchdog with action=reset, or use another watchdog";
    return unfit("WatchdogDoesNotReset", "would not reset this host", remedy);
  }
  if (magicClose === true) return undefined;
  const problem = "is not known to have the magic close (WDIOF_MAGICCLOSE): it would disarm when the keeper dies";
  return unfit("WatchdogStopsOnClose", problem, "use another device, or softdog");
}
