import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";

/** Listens on one port at selected addresses of the host, so that the port stays closed on public ones. */
export class Listeners {
  readonly #servers = new Map<string, Server>();
  readonly #accept: (socket: Socket) => void;
  #port: number;

  /** @param port the TCP port to listen on; 0 picks a free one */
  constructor(port: number, accept: (socket: Socket) => void) {
    this.#port = port;
    this.#accept = accept;
  }

  get port(): number {
    return this.#port;
  }

  /**
   * Listens on exactly these addresses, without closing open connections. An address that the host lacks is skipped
   * until the next call; other errors are thrown.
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
        // Ignore accept errors: the client sees and reports the failure.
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
