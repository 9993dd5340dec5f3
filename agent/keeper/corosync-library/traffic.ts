import { type Maps, overMaps, topologyOf } from "./maps.ts";

/** Counters of one link to one peer, since corosync started. */
export interface PeerLink {
  readonly nodeId: number;
  readonly link: number;
  /** Pings of this host that the peer answered within `answeredWithinMs`. */
  readonly answered: number;
  /** Pings received from the peer. */
  readonly heard: number;
}

export interface LinkTraffic {
  readonly links: readonly PeerLink[];
  /**
   * The ping timeout: later replies are not counted. Undefined if corosync is not configured to count all replies, in
   * which case `answered` may stop increasing.
   */
  readonly answeredWithinMs?: number;
}

/**
 * Corosync stops counting a link's ping replies at `knet_ping_precision`, the window of its mean latency. This value
 * lasts for years, and the keeper ignores the counter if the setting is lower.
 */
const UNLIMITED_SAMPLES = 1_000_000_000;

/**
 * Creates a reader of all links' ping counters. An error invalidates earlier counts: corosync may have restarted.
 * @throws CorosyncError, LibraryMissing
 */
export const trafficLibrary = (): (() => Promise<LinkTraffic>) => overMaps(readTraffic);

async function readTraffic(maps: Maps): Promise<LinkTraffic> {
  const { ids, links } = topologyOf(await maps.nodelist());
  const named = ids.flatMap((id) =>
    links.map((link) => ({ nodeId: Number(id), link, name: `stats.knet.node${id}.link${link}` })),
  );
  const counts = new Map(
    await maps.statistics(named.flatMap(({ name }) => [`${name}.latency_samples`, `${name}.rx_ping_packets`])),
  );
  const counted = named.flatMap(({ nodeId, link, name }): PeerLink[] => {
    const [answered, received] = [counts.get(`${name}.latency_samples`), counts.get(`${name}.rx_ping_packets`)];
    return answered === undefined || received === undefined
      ? []
      : [{ nodeId, link, answered: Number(answered), heard: Number(received) }];
  });
  const answeredWithinMs = await longestWait(maps, links);
  return { links: counted, ...(answeredWithinMs === undefined ? {} : { answeredWithinMs }) };
}

/** The longest ping timeout of any link. Undefined if a link does not count all replies. */
async function longestWait(maps: Maps, links: readonly number[]): Promise<number | undefined> {
  const precisions = await maps.config(links.map((link) => `totem.interface.${link}.knet_ping_precision`));
  const waits = await maps.config(links.map((link) => `runtime.config.totem.interface.${link}.knet_ping_timeout`));
  const isUnlimited = precisions.every(([, samples]) => Number(samples) >= UNLIMITED_SAMPLES);
  if (precisions.length < links.length || waits.length < links.length || !isUnlimited) return undefined;
  return Math.max(...waits.map(([, ms]) => Number(ms)));
}
