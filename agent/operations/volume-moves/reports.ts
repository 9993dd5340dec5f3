import {
  type Finding,
  findCondition,
  type Guest,
  type GuestStatus,
  VOLUMES_MOVED,
  type VolumeMove,
  type VolumeMovePhase,
  volumeMoves,
  volumesOf,
} from "../../../crds/index.ts";
import type { Clock } from "../../../lib/clock.ts";

/** Minimum interval between progress updates, each of which writes the Guest's status. */
const PROGRESS_MS = 5_000;

export type Obstacle = Pick<Finding, "reason" | "message">;

interface Progress {
  readonly phase: VolumeMovePhase;
  readonly copiedBytes?: number;
  readonly totalBytes?: number | undefined;
}

/** The progress of this node's storage moves, for the status of their Guests. */
export class MoveReports {
  readonly #clock: Clock;
  /** The last reported progress of each move, by guest name and volume name. */
  readonly #progress = new Map<string, Map<string, Progress & { readonly at: number }>>();
  readonly #obstacles = new Map<string, Obstacle>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  progress(guest: string, volume: string, progress: Progress): void {
    const [known, at] = [this.#progress.get(guest) ?? new Map(), this.#clock.elapsedMs()];
    const before = known.get(volume);
    if (before?.phase === progress.phase && before.copiedBytes !== undefined && at - before.at < PROGRESS_MS) return;
    this.#progress.set(guest, known.set(volume, { ...progress, at }));
  }

  /** Clears the progress of the guest's storage moves, after they have succeeded or failed. */
  ended(guest: string): void {
    this.#progress.delete(guest);
  }

  obstacle(guest: string, obstacle: Obstacle | undefined): void {
    if (obstacle === undefined) this.#obstacles.delete(guest);
    else this.#obstacles.set(guest, obstacle);
  }

  /**
   * Builds the Guest's `status.volumeMoves` and its VolumesMoved condition. Both are still written after the last move
   * ends: omitting them from a server-side apply would leave the values of another node's agent in place.
   */
  of(guest: Guest): Pick<GuestStatus, "volumeMoves"> & { readonly findings: Finding[] } {
    const [{ name }, moves, type] = [guest.metadata, this.#movesOf(guest), VOLUMES_MOVED];
    if (moves.length === 0) {
      if (findCondition(guest, type) === undefined) return { findings: [] };
      const message = "each volume is on the storage that the spec names";
      return { volumeMoves: [], findings: [{ type, status: "True", reason: "Moved", message }] };
    }
    const shown = moves.map((move) => {
      const { phase = "Waiting", copiedBytes, totalBytes } = this.#progress.get(name)?.get(move.name) ?? {};
      const bytes = { ...(copiedBytes !== undefined && { copiedBytes }), ...(totalBytes && { totalBytes }) };
      return { ...move, phase, ...bytes };
    });
    const listed = moves.map((move) => `volume "${move.name}" to storage "${move.targetStorageName}"`).join(", ");
    const { reason, message } = this.#obstacles.get(name) ?? { reason: "Moving", message: `moving ${listed}` };
    return { volumeMoves: shown, findings: [{ type, status: "False", reason, message: message.slice(0, 2000) }] };
  }

  /**
   * The entries for `Guest.status.volumeMoves`. A move stays listed while the guest switches to the new disk, even if
   * the user reverts `storageName`. Otherwise other nodes would delete their copies of that disk.
   */
  #movesOf(guest: Guest): VolumeMove[] {
    const [wanted, progress] = [volumeMoves(guest), this.#progress.get(guest.metadata.name)];
    const switching = (guest.status?.volumeMoves ?? []).filter(
      ({ name, sourceStorageName }) =>
        progress?.get(name)?.phase === "Switching" &&
        !wanted.some((move) => move.name === name) &&
        volumesOf(guest).some((volume) => volume.name === name && volume.storageName === sourceStorageName),
    );
    return [...wanted, ...switching];
  }
}
