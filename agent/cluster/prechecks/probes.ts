import type { Clock } from "../../../lib/clock.ts";
import { classify } from "../../../lib/errors.ts";
import type { PortEnds, SharedPort } from "../../host/index.ts";
import { afterProbe, type Contact, probeOf, readProbe, writeProbe } from "./contact.ts";
import type { Path } from "./paths.ts";

/** A link to another host, with its probe results. */
export interface PathContact {
  readonly path: Path;
  readonly contact: Contact;
  /** Why this host cannot use the link's corosync UDP port for probes. */
  readonly problem?: string;
}

interface Open {
  path: Path;
  contact: Contact;
  port: SharedPort | undefined;
  problem: string | undefined;
  openedAt: number;
}

/** The retry delay after a corosync UDP port could not be opened for probes. */
const OPEN_AGAIN_MS = 2_000;

/** Exchanges probe packets with other hosts on corosync's ports. */
export class Probes {
  readonly #clock: Clock;
  readonly #openPort: (ends: PortEnds) => SharedPort;
  #open: Open[] = [];

  constructor(clock: Clock, openPort: (ends: PortEnds) => SharedPort) {
    this.#clock = clock;
    this.#openPort = openPort;
  }

  /** Receives and sends UDP probes on the given corosync links, and closes the sockets of links not given. */
  exchange(paths: readonly Path[]): PathContact[] {
    const known = new Map(this.#open.map((one) => [endsOf(one.path), one]));
    this.#open = paths.map((path) => Object.assign(known.get(endsOf(path)) ?? this.#begin(path), { path }));
    for (const one of known.values()) if (!this.#open.includes(one)) one.port?.close();
    return this.#open.map((one) => {
      this.#use(one);
      const { path, contact, problem } = one;
      return { path, contact, ...(problem === undefined ? {} : { problem }) };
    });
  }

  #begin(path: Path): Open {
    const contact = { since: this.#clock.elapsedMs(), samples: [] };
    return { path, contact, port: undefined, problem: undefined, openedAt: Number.NEGATIVE_INFINITY };
  }

  #use(one: Open): void {
    try {
      one.port ??= this.#openedFor(one);
      if (one.port === undefined) return;
      one.problem = undefined;
      this.#receive(one, one.port);
      this.#send(one, one.port);
    } catch (error) {
      one.port?.close();
      one.port = undefined;
      one.problem = classify(error).message;
    }
  }

  #openedFor(one: Open): SharedPort | undefined {
    const { local, remote, port } = one.path;
    const now = this.#clock.elapsedMs();
    if (remote === undefined || now - one.openedAt < OPEN_AGAIN_MS) return undefined;
    one.openedAt = now;
    return this.#openPort({ local, remote, port });
  }

  #receive(one: Open, port: SharedPort): void {
    const { peerUid, ownUid } = one.path;
    for (const { data, ageMs } of port.receive()) {
      const probe = readProbe(data);
      if (probe?.from !== peerUid || probe.to !== ownUid) continue;
      const { elapsedMs, wallMs } = this.#now();
      one.contact = afterProbe(one.contact, probe, { elapsedMs: elapsedMs - ageMs, wallMs: wallMs - ageMs });
    }
  }

  #send(one: Open, port: SharedPort): void {
    const ends = { from: one.path.ownUid, to: one.path.peerUid };
    const now = this.#now();
    port.send(writeProbe(probeOf(one.contact, ends, now, false), 0));
    port.send(writeProbe(probeOf(one.contact, ends, now, true), port.mostBytes));
  }

  #now(): { readonly elapsedMs: number; readonly wallMs: number } {
    return { elapsedMs: this.#clock.elapsedMs(), wallMs: this.#clock.wallMs() };
  }
}

function endsOf({ ownUid, peerUid, link, local, remote }: Path): string {
  return [ownUid, peerUid, link, local, remote].join();
}
