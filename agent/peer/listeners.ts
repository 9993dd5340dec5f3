import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";

/** One port on several addresses of the host. It is not open on any other, such as a public one. */
export class Listeners {
  readonly #servers = new Map<string, Server>();
  readonly #accept: (socket: Socket) => void;
  #port: number;

  /** @param port 0: any that is free */
  constructor(port: number, accept: (socket: Socket) => void) {
    this.#port = port;
    this.#accept = accept;
  }

  get port(): number {
    return this.#port;
  }

  /**
   * Listens on these addresses and no others. Open connections go on. One that the host lacks is left out until the
   * next call.
   * @throws other errors
   */
  async listenOn(addresses: readonly string[]): Promise<void> {
    for (const [address, server] of this.#servers) {
      if (addresses.includes(address)) continue;
      server.close();
      this.#servers.delete(address);
    }
    let failure: unknown;
    for (const host of addresses) {
      if (this.#servers.has(host)) continue;
      const server = createServer(this.#accept);
      try {
        await once(server.listen({ host, port: this.#port }), "listening");
        // A connection that cannot be accepted is the sender's failure.
        this.#servers.set(
          host,
          server.on("error", () => {}),
        );
        this.#port = (server.address() as AddressInfo).port;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EADDRNOTAVAIL") failure = error;
      }
    }
    if (failure !== undefined) throw failure;
  }
}
