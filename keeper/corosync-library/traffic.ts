import { type Maps, overMaps, topologyOf } from "./maps.ts";

/** Counters of one link to one peer, since corosync started. */
export interface PeerLink {
  readonly nodeId: number;
  readonly link: number;
  /** Pings of this host that the peer answered within `answeredWithinMs`. */
  readonly answered: number;
  /** Pings of the peer that came. */
  readonly heard: number;
}

export interface LinkTraffic {
  readonly links: readonly PeerLink[];
  /**
   * Later answers are not counted. Undefined: this corosync is not configured to count them all, so `answered` may
   * stand still.
   */
  readonly answeredWithinMs?: number;
}

/**
 * Corosync takes the mean latency of a link over at most so many answers (`knet_ping_precision`), and counts no
 * further. With this value it goes on counting for years, and only then the keeper uses the count.
 */
const UNLIMITED_SAMPLES = 1_000_000_000;

/**
 * Reads the counters of all links. After an error corosync may have started anew, and earlier counts mean nothing.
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
    const [answered, heard] = [counts.get(`${name}.latency_samples`), counts.get(`${name}.rx_ping_packets`)];
    return answered === undefined || heard === undefined
      ? []
      : [{ nodeId, link, answered: Number(answered), heard: Number(heard) }];
  });
  const answeredWithinMs = await longestWait(maps, links);
  return { links: counted, ...(answeredWithinMs === undefined ? {} : { answeredWithinMs }) };
}

/** The longest time-out of an answer on any link; undefined when a link does not count all answers. */
async function longestWait(maps: Maps, links: readonly number[]): Promise<number | undefined> {
  const precisions = await maps.config(links.map((link) => `totem.interface.${link}.knet_ping_precision`));
  const waits = await maps.config(links.map((link) => `runtime.config.totem.interface.${link}.knet_ping_timeout`));
  const isUnlimited = precisions.every(([, samples]) => Number(samples) >= UNLIMITED_SAMPLES);
  if (precisions.length < links.length || waits.length < links.length || !isUnlimited) return undefined;
  return Math.max(...waits.map(([, ms]) => Number(ms)));
}
