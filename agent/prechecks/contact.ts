/** What two hosts learn of one link from the packets that they send each other. Pure. */

/** The data of one packet. All times are in milliseconds. */
export interface Probe {
  /** Uids of the ClusterNodes of the sender and of the receiver. */
  readonly from: string;
  readonly to: string;
  /** On the sender's own clock, which the receiver sends back. */
  readonly sentAt: number;
  /** The sender's time of day. */
  readonly wallMs: number;
  /** The packet is as large as the sender's interface allows. */
  readonly isFull: boolean;
  /** What the sender has heard of the receiver lately. Absent: nothing. */
  readonly heard?: {
    /** `sentAt` of the newest packet that came, and how long ago it came. */
    readonly sentAt: number;
    readonly agoMs: number;
    /** Full packets come, too. */
    readonly full: boolean;
  };
}

/** One link to one host, as far as this host has heard. Times are on this host's own clock. */
export interface Contact {
  readonly since: number;
  /** When the newest packet came, and what its `sentAt` was. */
  readonly heard?: { readonly at: number; readonly sentAt: number };
  readonly fullHeardAt?: number;
  /** When packets of this host came there, as the other host says. */
  readonly arrivedAt?: number;
  readonly fullArrivedAt?: number;
  /** The newest last. */
  readonly samples: readonly Sample[];
}

export interface Sample {
  readonly roundTripMs: number;
  /** By how much the time of day there is ahead of that here. */
  readonly aheadMs: number;
}

/** Packets are sent four times a second, so this is a dozen of them. */
export const FRESH_MS = 3_000;
const SAMPLES = 40;

/** @param now on this host's own clock */
export function probeOf(
  contact: Contact,
  ends: Pick<Probe, "from" | "to">,
  now: { readonly elapsedMs: number; readonly wallMs: number },
  isFull: boolean,
): Probe {
  const { heard, fullHeardAt } = contact;
  return {
    from: ends.from,
    to: ends.to,
    sentAt: now.elapsedMs,
    wallMs: now.wallMs,
    isFull,
    ...(heard === undefined || !isFresh(heard.at, now.elapsedMs)
      ? {}
      : {
          heard: {
            sentAt: heard.sentAt,
            agoMs: now.elapsedMs - heard.at,
            full: isFresh(fullHeardAt, now.elapsedMs),
          },
        }),
  };
}

/** @param arrival when the packet came, on this host's clocks */
export function afterProbe(
  contact: Contact,
  probe: Probe,
  arrival: { readonly elapsedMs: number; readonly wallMs: number },
): Contact {
  const at = arrival.elapsedMs;
  const next = {
    ...contact,
    heard: { at, sentAt: probe.sentAt },
    ...(probe.isFull ? { fullHeardAt: at } : {}),
  };
  if (probe.heard === undefined) return next;
  const { sentAt, agoMs, full } = probe.heard;
  const roundTripMs = at - sentAt - agoMs;
  const aheadMs = probe.wallMs + roundTripMs / 2 - arrival.wallMs;
  return {
    ...next,
    arrivedAt: at - agoMs,
    ...(full ? { fullArrivedAt: at } : {}),
    // An agent that was restarted meanwhile gets back times of the clock before.
    samples: roundTripMs < 0 ? contact.samples : [...contact.samples, { roundTripMs, aheadMs }].slice(-SAMPLES),
  };
}

export function isFresh(at: number | undefined, now: number): boolean {
  return at !== undefined && now - at <= FRESH_MS;
}

/**
 * The quickest round trip of the last seconds. It says most about the network, and is the best one to compare clocks
 * by.
 */
export function bestSample({ samples }: Contact): Sample | undefined {
  return samples.reduce<Sample | undefined>(
    (best, each) => (best !== undefined && best.roundTripMs <= each.roundTripMs ? best : each),
    undefined,
  );
}

/** @param bytes of the result. A shorter text is filled with spaces. */
export function writeProbe(probe: Probe, bytes: number): Buffer {
  return Buffer.from(JSON.stringify(probe).padEnd(bytes));
}

/** @returns undefined for what is no probe. Anything may come from the network. */
export function readProbe(data: Buffer): Probe | undefined {
  try {
    const { from, to, sentAt, wallMs, isFull, heard } = JSON.parse(data.toString()) as Partial<Probe>;
    const numbers = [sentAt, wallMs, ...(heard === undefined ? [] : [heard?.sentAt, heard?.agoMs])];
    if (typeof from !== "string" || typeof to !== "string" || !numbers.every(Number.isFinite)) return undefined;
    return { from, to, sentAt, wallMs, isFull: isFull === true, ...(heard === undefined ? {} : { heard }) } as Probe;
  } catch {
    return undefined;
  }
}
