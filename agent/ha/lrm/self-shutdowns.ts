import type { Host } from "../../host/index.ts";
import { list, PATHS, record, StateFile, text } from "../../runtime/index.ts";
import type { LrmGuestView } from "./step/index.ts";

/** `Ran`: the guest was seen running. `Moving`: it ran when its move was ordered. `Stopped`: the move stopped it. */
type Phase = "Ran" | "Moving" | "Stopped";

/** The file with each moving guest's `Phase`. If it is lost, a guest that shut itself down is started again. */
export const FILE = new StateFile<{ name: string; phase: Phase }[]>(list(record({ name: text, phase: text })), {
  use: [],
});

/**
 * Detects guests that shut themselves down during a move, so that the move does not start them again on its target. HA
 * or the run strategy still may. The state is kept in a file, because the agent may restart during a move.
 */
export class SelfShutdowns {
  readonly #host: Host;
  readonly #node: string;
  #phases = new Map<string, Phase>();
  #stored = "[]";
  #writing = Promise.resolve();

  constructor(host: Host, node: string) {
    this.#host = host;
    this.#node = node;
  }

  async load(): Promise<void> {
    const moves = (await FILE.read(this.#host, PATHS.movingGuests).catch(() => undefined)) ?? [];
    this.#phases = new Map(moves.map(({ name, phase }) => [name, phase]));
    this.#stored = JSON.stringify(moves);
  }

  async observe(guests: Readonly<Record<string, LrmGuestView>>): Promise<void> {
    const phases = new Map<string, Phase>();
    for (const [name, guest] of Object.entries(guests)) {
      const phase = guest.node === this.#node ? nextPhase(this.#phases.get(name), guest) : undefined;
      if (phase !== undefined) phases.set(name, phase);
    }
    this.#phases = phases;
    await this.#store();
  }

  /** Whether the guest was running when the CRM ordered its move, and the agent has not stopped it for that move. */
  ranIntoMove(guest: string): boolean {
    return this.#phases.get(guest) === "Moving";
  }

  /** Records that the move is about to stop the running guest. */
  async stopping(guest: string): Promise<void> {
    this.#phases.set(guest, "Stopped");
    await this.#store();
  }

  forget(guest: string): void {
    this.#phases.delete(guest);
  }

  /**
   * Writes to a file which guests are being moved to another node, and whether the agent has stopped them for that, so
   * that a restarted agent knows. A failed write throws no error; the next call retries it.
   */
  async #store(): Promise<void> {
    const moves = [...this.#phases].flatMap(([name, phase]) => (phase === "Ran" ? [] : { name, phase }));
    if (JSON.stringify(moves) === this.#stored) return;
    this.#stored = JSON.stringify(moves);
    this.#writing = this.#writing
      .then(() => FILE.write(this.#host, PATHS.movingGuests, moves))
      .catch(() => {
        this.#stored = "";
      });
    await this.#writing;
  }
}

function nextPhase(phase: Phase | undefined, { state, running }: LrmGuestView): Phase | undefined {
  const isMoving = state === "Migrate" || state === "Relocate";
  if (!isMoving && state !== "Started") return undefined;
  if (phase === "Stopped") return phase;
  if (isMoving) return running === true || phase !== undefined ? "Moving" : undefined;
  return running === true ? "Ran" : phase;
}
