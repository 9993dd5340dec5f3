import { findCondition, type Guest } from "../../../crds/index.ts";
import type { NodeContext } from "../../context.ts";
import type { NodeReplication } from "../../replication/jobs/index.ts";

export interface HandOverCheckOptions extends Pick<NodeContext, "clock" | "caches" | "events"> {
  readonly replication: Pick<NodeReplication, "canSendLastWrites">;
  /** The other nodes that this host's corosync has as members. */
  readonly members: () => readonly string[];
}

const ASKS_EVERY_MS = 2_000;

/** Finds the guests that a host without quorum must not stop, because they could not start on another host. */
export class HandOverCheck {
  readonly #options: HandOverCheckOptions;
  /** By guest and members: whether a target could receive its last writes when it was last asked, and when to ask again. */
  #answers = new Map<string, { canSend?: boolean; nextAt: number }>();
  #announced = "";

  constructor(options: HandOverCheckOptions) {
    this.#options = options;
  }

  /** Discards the answers from before this loss of quorum. */
  reset(): void {
    this.#answers = new Map();
    this.#announced = "";
  }

  /**
   * Never waits for another host, so a guest is included until its target has answered.
   * @param isReplaced whether the guests would be stopped otherwise
   */
  wouldWait(names: readonly string[], isReplaced: boolean): string[] {
    const verdicts = names.map((name) => ({ name, canLeave: this.#canLeave(name) }));
    if (isReplaced) this.#announce(verdicts.flatMap(({ name, canLeave }) => (canLeave === false ? name : [])));
    return verdicts.flatMap(({ name, canLeave }) => (canLeave ? [] : name));
  }

  #canLeave(name: string): boolean | undefined {
    const { caches } = this.#options;
    const [guest, resource] = [caches.guest(name), caches.resource(name)];
    const fresh = findCondition(resource, "Fresh");
    if (fresh?.reason === "NoCopy") return false;
    const isDisposable = resource?.spec.failoverPolicy === "PreferAvailability";
    if (guest === undefined || (isDisposable && fresh?.reason !== "TooOld")) return true;
    // Such a guest has written nothing that its synchronous copy lacks.
    if (guest.status?.pausesWithoutTarget && fresh?.status === "True") return true;
    return this.#canSend(guest);
  }

  #canSend(guest: Guest): boolean | undefined {
    const { clock, replication, members } = this.#options;
    // The members are cut off together with this host, so their copies are of no use.
    const cutOff = members();
    const answer = this.#answers.getOrInsert(`${guest.metadata.name} ${cutOff}`, { nextAt: 0 });
    if (clock.elapsedMs() >= answer.nextAt) {
      answer.nextAt = Infinity;
      void replication.canSendLastWrites(guest, cutOff).then((canSend) => {
        Object.assign(answer, { canSend, nextAt: clock.elapsedMs() + ASKS_EVERY_MS });
      });
    }
    return answer.canSend;
  }

  #announce(names: readonly string[]): void {
    const { caches, events } = this.#options;
    const regarding = caches.self();
    const listed = names.slice(0, 10).join(", ");
    if (listed === "" || listed === this.#announced || regarding === undefined) return;
    this.#announced = listed;
    const note = `this host is cut off from the others, and its guests keep running here: no other host can get the last writes of ${listed}. Repair the network`;
    events.event({ regarding, type: "Warning", reason: "GuestsKept", action: "Act", note });
  }
}
