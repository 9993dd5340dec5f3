import type { PortEnds, SharedPort } from "../../agent/host/index.ts";
import type { Network } from "../network.ts";
import type { VirtualTime } from "../virtual-time.ts";

interface Inbox {
  readonly host: string;
  readonly packets: { readonly data: Buffer; readonly at: number }[];
}

/** The receive buffer of a simulated socket, in packets. Further packets are dropped. */
const MOST_UNREAD = 64;
const MOST_BYTES = 1_472;

/** Simulates the packets that agents exchange over corosync's ports. They arrive instantly. */
export class Ports {
  readonly #network: Network;
  readonly #time: VirtualTime;
  readonly #inboxes = new Map<string, Inbox>();

  constructor(network: Network, time: VirtualTime) {
    this.#network = network;
    this.#time = time;
  }

  /** Opens a simulated UDP socket on the named host. */
  open(host: string, { local, remote, port }: PortEnds): SharedPort {
    const own: Inbox = { host, packets: [] };
    const name = `${local} ${remote} ${port}`;
    this.#inboxes.set(name, own);
    return {
      mostBytes: MOST_BYTES,
      send: (data) => {
        const there = this.#inboxes.get(`${remote} ${local} ${port}`);
        if (there === undefined || !this.#network.carries(host, there.host)) return;
        if (there.packets.length < MOST_UNREAD) there.packets.push({ data: Buffer.from(data), at: this.#time.now });
      },
      receive: () => own.packets.splice(0).map(({ data, at }) => ({ data, ageMs: this.#time.now - at })),
      close: () => {
        if (this.#inboxes.get(name) === own) this.#inboxes.delete(name);
      },
    };
  }
}
