import type { ClusterNodeStatus } from "../../../crds/index.ts";
import type { Host } from "../../host/index.ts";
import { STATE_PATH } from "../../keeper/index.ts";
import { boolean, type Of, optional, record, StateFile, text } from "../../runtime/index.ts";

/** The state file of the previous boot's keeper. If `armed`, nobody has closed the watchdog. */
const SCHEMA = record({ armed: boolean, bootId: text, expiring: optional(boolean), since: optional(text) });
/** The keeper's state file. Damage is ignored: the keeper reports it, and only a HostWasReset event is lost. */
const KEEPER_STATE = new StateFile<Of<typeof SCHEMA>>(SCHEMA, { use: undefined });

/**
 * Detects that the host was reset: the previous boot ended with an armed watchdog, which an orderly shutdown would have
 * closed. The HostWasReset event is emitted once, when ClusterNode.status gets the new boot id.
 */
export class ResetWatch {
  readonly #host: Host;
  #left: Of<typeof SCHEMA> | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Reads whether the previous boot left the watchdog armed. Call it before arming, which overwrites that state. */
  async read(): Promise<void> {
    const state = await KEEPER_STATE.read(this.#host, STATE_PATH);
    this.#left = state?.armed ? state : undefined;
  }

  /**
   * The message of a HostWasReset event. Undefined within the same boot, or after an orderly shutdown.
   * @param before the node's previous status on the API server
   */
  resetOf(node: string, before: ClusterNodeStatus | undefined, bootId: string): string | undefined {
    const last = before?.agent?.bootId;
    if (this.#left === undefined || this.#left.bootId === bootId || this.#left.bootId !== last) return undefined;
    const { expiring, since = "an unknown time" } = this.#left;
    const why = expiring
      ? "it was ordered to reset: its lease was taken while guests ran there, or it should have been reset earlier, because it had no proof of quorum"
      : "it had no proof of quorum for a whole watchdog timeout, or it lost power or crashed";
    return `host ${node} was reset, with its watchdog armed since ${since}: ${why}; see journalctl -b -1 -u quorate-keeper -u corosync on the host`;
  }
}
