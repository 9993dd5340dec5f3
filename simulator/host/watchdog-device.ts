import type { OpenWatchdog, WatchdogDevice, WatchdogFacts } from "../../agent/keeper/index.ts";
import type { Seams } from "../seams.ts";
import type { VirtualTime } from "../virtual-time.ts";

/** The device's timeout until the keeper sets one. */
const DEFAULT_SECONDS = 60;
/** The device's timer resolution. It fires this much later than its timeout. */
const GRANULARITY_MS = 250;

type WatchdogDefects = Pick<Seams, "keeperCloses" | "watchdogSlowness">;

/** A watchdog that follows drivers/watchdog/watchdog_dev.c: every access pets it, and only a magic close stops it. */
export class KernelWatchdog implements WatchdogDevice {
  readonly #time: VirtualTime;
  readonly #fires: () => void;
  readonly #owners = new Set<object>();
  #isActive = false;
  #letter = false;
  #timeoutMs = DEFAULT_SECONDS * 1000;
  #dueMs = 0;
  /** The virtual time of the next check of whether the watchdog has expired. */
  #checksAtMs = Number.POSITIVE_INFINITY;
  #isBroken = false;
  brokeInThisBoot = false;
  /** While set, opening the watchdog device fails with ENODEV. */
  isGone = false;

  readonly #defects: WatchdogDefects;
  readonly #isLate: boolean;

  /**
   * @param fires called when the watchdog expires, to reset the host
   * @param isLate simulates Intel's iTCO watchdog, which fires only after twice its timeout
   */
  constructor(time: VirtualTime, fires: () => void, defects: WatchdogDefects = {}, isLate = false) {
    this.#isLate = isLate;
    this.#defects = defects;
    this.#time = time;
    this.#fires = fires;
  }

  /** A broken watchdog never fires. Repairing it restarts its timer. */
  set isBroken(isBroken: boolean) {
    if (this.#isBroken && !isBroken) this.#pet();
    this.#isBroken = isBroken;
    this.brokeInThisBoot ||= isBroken;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** For how long a broken watchdog has been expired without firing. */
  get overdueMs(): number {
    return this.#isActive && this.#isBroken ? Math.max(0, this.#time.now - this.#dueMs) : 0;
  }

  facts(): WatchdogFacts {
    const identity = this.#isLate ? "iTCO_wdt" : "Simulated Watchdog";
    return { identity, magicClose: true, nowayout: false, active: this.#isActive };
  }

  /** Simulates the keeper rebooting the host. An injected watchdog fault disables this too, so as not to be masked. */
  resetHost(): void {
    if (!this.brokeInThisBoot && this.#defects.watchdogSlowness === undefined) this.#fires();
  }

  /** The device as one process uses it. `release(owner)` closes that process's descriptor. */
  openedBy(owner: object): WatchdogDevice {
    return { facts: () => this.facts(), open: () => this.#open(owner), adopt: () => this.#adopt(owner) };
  }

  open(): OpenWatchdog {
    return this.#open({});
  }

  adopt(): OpenWatchdog {
    return this.#adopt({});
  }

  /** Gives `owner` a duplicate of the watchdog's open descriptor, as systemd's file descriptor store keeps one. */
  hold(owner: object): void {
    this.#owners.add(owner);
  }

  /** Closes the watchdog descriptor of the process `owner`, which has called close or has died. */
  release(owner: object): void {
    const isOwner = this.#owners.delete(owner);
    const closesAnyway = this.#defects.keeperCloses === true;
    if (isOwner && closesAnyway) this.#isActive = false;
    if (!isOwner || this.#owners.size > 0) return;
    if (this.#letter || closesAnyway) this.#isActive = false;
    else this.#pet();
  }

  /** Resets the device, as a reboot does. */
  reset(): void {
    this.brokeInThisBoot = this.#isBroken;
    this.#isActive = false;
    this.#letter = false;
    this.#timeoutMs = DEFAULT_SECONDS * 1000;
    this.#owners.clear();
  }

  #open(owner: object): OpenWatchdog {
    if (this.isGone) throw Object.assign(new Error("ENODEV: no such device"), { code: "ENODEV" });
    if (this.#owners.size > 0) throw Object.assign(new Error("EBUSY: resource busy or locked"), { code: "EBUSY" });
    this.#isActive = true;
    this.#letter = false;
    this.#pet();
    return this.#adopt(owner);
  }

  #adopt(owner: object): OpenWatchdog {
    this.#owners.add(owner);
    return {
      fd: 3,
      facts: () => this.facts(),
      setTimeout: (seconds) => {
        this.#timeoutMs = seconds * 1000 * (this.#defects.watchdogSlowness ?? (this.#isLate ? 2 : 1));
        this.#pet();
        return seconds;
      },
      pet: () => {
        this.#letter = false;
        this.#pet();
      },
      magicClose: async (drop) => {
        this.#letter = true;
        drop();
        this.release(owner);
        return !this.#isActive;
      },
      abandon: () => this.release(owner),
    };
  }

  #pet(): void {
    this.#dueMs = this.#time.now + this.#timeoutMs + GRANULARITY_MS;
    if (this.#dueMs < this.#checksAtMs) this.#watch();
  }

  /** Sets a timer for the watchdog's expiry. If a pet has postponed the expiry by then, the timer is set again. */
  #watch(): void {
    const atMs = this.#dueMs;
    this.#checksAtMs = atMs;
    this.#time.at(atMs, () => {
      if (this.#checksAtMs !== atMs) return;
      this.#checksAtMs = Number.POSITIVE_INFINITY;
      if (!this.#isActive) return;
      if (this.#dueMs > this.#time.now) this.#watch();
      else if (!this.#isBroken) this.#fires();
    });
  }
}
