import { type Maps, overMaps, topologyOf } from "./maps.ts";

/** Ping counters of one corosync link to one other host, since corosync started. */
export interface PeerLink {
  readonly nodeId: number;
  readonly link: number;
  /** How many of this host's corosync pings the other host answered within the ping timeout. */
  readonly answered: number;
  /** How many corosync pings arrived from the other host. */
  readonly heard: number;
}

export interface LinkTraffic {
  readonly links: readonly PeerLink[];
  /**
   * Corosync's ping timeout: later replies are not counted. Undefined if `knet_ping_precision` is so low that the count
   * of replies may stop increasing.
   */
  readonly answeredWithinMs?: number;
}

/**
 * The lowest `knet_ping_precision` that the keeper treats as unlimited. The setting caps a corosync link's count of
 * ping replies, and the count takes years to get this high.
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

/**
 * The longest `knet_ping_timeout` of these corosync links. Undefined if a link's `knet_ping_precision` is too low:
 * corosync stops counting ping replies at that number.
 */
async function longestWait(maps: Maps, links: readonly number[]): Promise<number | undefined> {
  const precisions = await maps.config(links.map((link) => `totem.interface.${link}.knet_ping_precision`));
  const waits = await maps.config(links.map((link) => `runtime.config.totem.interface.${link}.knet_ping_timeout`));
  const isUnlimited = precisions.every(([, samples]) => Number(samples) >= UNLIMITED_SAMPLES);
  if (precisions.length < links.length || waits.length < links.length || !isUnlimited) return undefined;
  return Math.max(...waits.map(([, ms]) => Number(ms)));
}
