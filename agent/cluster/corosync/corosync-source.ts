import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import type { Host } from "../../host/index.ts";
import { KeeperClient, type QuorumReply, SOCKET_PATH } from "../../keeper/index.ts";
import { type Quorum, readQuorum } from "./quorum.ts";
import { type CorosyncMaps, readMaps } from "./status.ts";

/** After a query to the keeper fails, corosync's command-line tools are used instead for this long. */
const KEEPER_PAUSE_MS = 5_000;
/** Timeout of a quorum query to the keeper, which answers from its cache. */
const KEEPER_TIMEOUT_MS = 1_000;
/** Timeout of a cmap query to the keeper, which has to query corosync for it. */
const MAPS_TIMEOUT_MS = 3_000;

/** Reads corosync's state from the keeper, which polls it anyway. Falls back to corosync's command-line tools. */
export class CorosyncSource {
  readonly #host: Host;
  readonly #clock: Clock;
  readonly #quorum: KeeperClient;
  readonly #maps: KeeperClient;
  #keeperFailedAt = Number.NEGATIVE_INFINITY;
  /** How recent corosync's ping replies must be for the keeper to trust quorum. Cached for when the keeper is down. */
  #contactMaxAgeMs: number | undefined;

  constructor(host: Host, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
    const way = host.keeper ?? host.path(SOCKET_PATH);
    this.#quorum = new KeeperClient(way, { timeoutMs: KEEPER_TIMEOUT_MS, keeps: true });
    this.#maps = new KeeperClient(way, { timeoutMs: MAPS_TIMEOUT_MS, keeps: true });
  }

  close(): void {
    this.#quorum.close();
    this.#maps.close();
  }

  /** Corosync's quorum, from the keeper or else corosync-quorumtool. @throws QuorateError CorosyncOutputUnreadable */
  async quorum(options: { timeoutMs: number; signal?: AbortSignal }): Promise<{ quorum: Quorum; ageMs: number }> {
    const reply = await this.#fromKeeper();
    const reported = reply === undefined ? undefined : quorumOf(reply);
    if (reported?.state === "Running") this.#contactMaxAgeMs = reported.contact?.maxAgeMs;
    if (reported !== undefined) return { quorum: reported, ageMs: reply?.ageMs ?? 0 };
    const read = await readQuorum(this.#host, options);
    if (read.state !== "Running" || this.#contactMaxAgeMs === undefined) return { quorum: read, ageMs: 0 };
    return { quorum: { ...read, contact: { maxAgeMs: this.#contactMaxAgeMs, silences: [] } }, ageMs: 0 };
  }

  /** Corosync's configuration and link statistics. Undefined if it does not answer. */
  async maps(options: { timeoutMs: number }): Promise<CorosyncMaps | undefined> {
    try {
      const { config, statistics } = await this.#maps.cmap();
      return { config: new Map(config), statistics: new Map(statistics) };
    } catch (error) {
      return classify(error).reason === "CorosyncSilent" ? undefined : readMaps(this.#host, options);
    }
  }

  async #fromKeeper(): Promise<QuorumReply | undefined> {
    if (this.#clock.elapsedMs() - this.#keeperFailedAt < KEEPER_PAUSE_MS) return undefined;
    try {
      return await this.#quorum.quorum();
    } catch {
      this.#keeperFailedAt = this.#clock.elapsedMs();
      return undefined;
    }
  }
}

/** Converts the keeper's reply. Undefined if the keeper could not determine corosync's state. */
function quorumOf({ state, message = "", quorum, contact, vacant }: QuorumReply): Quorum | undefined {
  if (state === "Unknown") return undefined;
  if (state !== "Running") return { state, message };
  return quorum === undefined
    ? undefined
    : { state, ...quorum, ...(contact && { contact }), ...(vacant && { vacant }) };
}
