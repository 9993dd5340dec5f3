/**
 * Announces to the other hosts that no agent has run since this host booted (it is "vacant"), so that its guests can be
 * recovered elsewhere. The announcement is membership in a corosync process group, which needs no API server and does
 * not affect quorum. It is always withdrawn before the watchdog is armed.
 */
import { existsSync, writeFileSync } from "node:fs";
import { attempt } from "../attempt.ts";
import { type ProcessGroup, processGroup } from "../corosync-library/index.ts";
import type { Reply, Request } from "../protocol.ts";

export interface VacancyParts {
  readonly group: ProcessGroup;
  /** Records that an agent has run in this boot. Survives a keeper restart, but not a reboot. */
  readonly occupied: { load(): boolean; save(): void };
  readonly nowMs: () => number;
}

type Handler = (request: Request) => Promise<Reply>;

/** Delay before announcing that the host has no agent. An agent that starts at boot is usually up by then. */
const ANNOUNCE_AFTER_MS = 10_000;
const READ_EVERY_MS = 2_000;
/** The keeper stops reporting its list of hosts without an agent once the list is this old. */
const MAX_AGE_MS = 5_000;

export class Vacancy {
  readonly #parts: VacancyParts;
  readonly #startedAtMs: number;
  #isOccupied: boolean;
  #mayBeMember = false;
  #syncing: Promise<void> | undefined;
  #syncedAtMs = Number.NEGATIVE_INFINITY;
  #read: { readonly nodeIds: number[]; readonly atMs: number } | undefined;

  constructor(parts: VacancyParts) {
    this.#parts = parts;
    this.#startedAtMs = parts.nowMs();
    this.#isOccupied = parts.occupied.load();
  }

  /** Announces through corosync whether this host has had no agent since boot. Call it from the keeper's main loop. */
  poll(isArmed: boolean): void {
    if (isArmed) this.#occupy();
    if (this.#parts.nowMs() - this.#syncedAtMs >= READ_EVERY_MS) void this.#sync();
  }

  /**
   * Wraps the keeper's request handler to add `vacant`, the hosts without an agent, to `quorum` replies. Before it
   * handles `arm` or `renewed`, which show that an agent runs, it takes this host off that list.
   */
  serve(handle: Handler): Handler {
    return async (request) => {
      if (request.op === "arm" || request.op === "renewed") {
        this.#occupy();
        while (this.#mayBeMember) await this.#sync();
      }
      const reply = await handle(request);
      const { nodeIds = [], atMs = 0 } = this.#read ?? {};
      const isReported = request.op === "quorum" && nodeIds.length > 0 && this.#parts.nowMs() - atMs <= MAX_AGE_MS;
      return isReported ? { ...reply, vacant: nodeIds } : reply;
    };
  }

  #occupy(): void {
    if (!this.#isOccupied) this.#parts.occupied.save();
    this.#isOccupied = true;
  }

  #sync(): Promise<void> {
    this.#syncing ??= this.#joinOrLeave().finally(() => {
      this.#syncing = undefined;
    });
    return this.#syncing;
  }

  async #joinOrLeave(): Promise<void> {
    const atMs = this.#parts.nowMs();
    const isVacant = !this.#isOccupied && atMs - this.#startedAtMs >= ANNOUNCE_AFTER_MS;
    this.#syncedAtMs = atMs;
    this.#mayBeMember ||= isVacant;
    const nodeIds = await this.#parts.group(isVacant).catch(() => undefined);
    if (nodeIds !== undefined) this.#read = { nodeIds, atMs };
    this.#mayBeMember = isVacant && nodeIds !== undefined;
  }
}

/**
 * Creates the component that announces to other hosts that no agent has run on this host since it booted.
 * @param marker a tmpfs file that records that an agent has run. Best effort, as an armed watchdog shows that too.
 */
export function hostVacancy(marker: string, nowMs: () => number): Vacancy {
  const occupied = { load: () => existsSync(marker), save: () => attempt(() => writeFileSync(marker, "")) };
  return new Vacancy({ group: processGroup("quorate.vacant"), occupied, nowMs });
}
