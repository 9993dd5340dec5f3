/**
 * Sets up and probes NBD connections between two QEMUs. They use TLS with a per-session pre-shared key, which the
 * agents exchange over their own connection.
 */
import { once } from "node:events";
import { connect, createServer, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { classify, QuorateError } from "../../lib/errors.ts";
import { count, type Of, record, textThat } from "../runtime/index.ts";
import { TLS_SETTINGS } from "./identity.ts";

export const PSK_USER = "quorate";
const PORTS = { first: 8480, last: 8607 };
const SILENCE_MS = 10_000;
const [OPTION_EXPORT_NAME, OPTION_STARTTLS] = [1, 5];
const FIXED_NEWSTYLE_NO_ZEROES = Buffer.from("00000003", "hex");
const FLUSH = Buffer.from("2560951300000003".padEnd(56, "0"), "hex");
const WRITE = Buffer.concat([
  Buffer.from(`${"2560951300000001".padEnd(48, "0")}00001000`, "hex"),
  Buffer.alloc(4096, 1),
]);
const SUCCESS = Buffer.from("67446698".padEnd(32, "0"), "hex");

export const nbdEndpoint = record({
  address: textThat((address) => isIP(address) !== 0 && !address.includes("%")),
  port: count,
  key: textThat((key) => /^[0-9a-f]{64}$/.test(key)),
});
export type NbdEndpoint = Of<typeof nbdEndpoint>;

/** Opens a listening socket for QEMU's NBD server, and passes its descriptor to `give`. @returns its port */
export async function listenForNbd(address: string, give: (descriptor: number) => Promise<void>): Promise<number> {
  if (isIP(address) === 0) throw new QuorateError("NetworkUnreachable", `"${address}" is no address to listen on`);
  for (let port = PORTS.first; port <= PORTS.last; port++) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen({ host: address, port }), "listening");
      const handle = (server as unknown as { _handle: { fd: number; setNoDelay(on: boolean): void } })._handle;
      // Accepted connections inherit TCP_NODELAY. QEMU 7.2 does not set it, and would delay replies by 40 ms.
      handle.setNoDelay(true);
      await give(handle.fd);
      return port;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    } finally {
      server.close();
    }
  }
  throw new QuorateError("PortNotOpened", `TCP ${PORTS.first} to ${PORTS.last} of ${address} are all in use`);
}

export function scratchExportOf(volume: string): string {
  return `${volume}.scratch`;
}

/**
 * Checks an NBD export end to end: network, server and storage. A flush can return at once while writes hang, so the
 * probe also writes to a scratch disk next to the real one.
 */
export class NbdProbe {
  readonly #flush: NbdRequest;
  readonly #write: NbdRequest;

  constructor(endpoint: NbdEndpoint, volume: string) {
    this.#flush = new NbdRequest(endpoint, volume, FLUSH);
    this.#write = new NbdRequest(endpoint, scratchExportOf(volume), WRITE);
  }

  /** Tests that the remote NBD server can flush and write. @returns the size of the exported disk, in bytes */
  async check(): Promise<number> {
    return (await Promise.all([this.#flush.send(), this.#write.send()]))[0];
  }

  close(): void {
    this.#flush.close();
    this.#write.close();
  }
}

/** An NBD connection that sends the same request on each call. */
class NbdRequest {
  readonly #request: Buffer;
  readonly #endpoint: NbdEndpoint;
  readonly #name: string;
  #socket: Socket | undefined;
  #pending: Promise<number> | undefined;
  #size = 0;

  constructor(endpoint: NbdEndpoint, name: string, request: Buffer) {
    this.#request = request;
    this.#endpoint = endpoint;
    this.#name = name;
  }

  /** Sends the NBD request, or joins the one in progress. @returns the size of the exported disk */
  send(): Promise<number> {
    this.#pending ??= this.#send().finally(() => {
      this.#pending = undefined;
    });
    return this.#pending;
  }

  close(): void {
    this.#socket?.destroy();
  }

  async #send(): Promise<number> {
    try {
      const socket = this.#socket?.destroyed === false ? this.#socket : await this.#connect();
      if (!(await exchange(socket, this.#request, SUCCESS.length)).equals(SUCCESS))
        throw new Error("its storage has failed or is full");
      return this.#size;
    } catch (cause) {
      this.close();
      const where = `the export on TCP ${this.#endpoint.port} of ${this.#endpoint.address}`;
      const message = `${where}: ${classify(cause).message}; check the target and its firewall`;
      throw new QuorateError("ConnectionLost", message, { cause });
    }
  }

  async #connect(): Promise<Socket> {
    const { address: host, port, key } = this.#endpoint;
    const plain = this.#use(connect({ host, port, noDelay: true }));
    await exchange(plain, Buffer.alloc(0), 18);
    await exchange(plain, Buffer.concat([FIXED_NEWSTYLE_NO_ZEROES, option(OPTION_STARTTLS)]), 20);
    const pskCallback = () => ({ identity: PSK_USER, psk: Buffer.from(key, "hex") });
    // No certificate is trusted, so only the pre-shared key authenticates the server.
    const trust = { ca: [], pskCallback, checkServerIdentity: () => undefined };
    const socket = this.#use(connectTls({ socket: plain.setTimeout(0), ...TLS_SETTINGS, ...trust }));
    this.#size = Number((await exchange(socket, option(OPTION_EXPORT_NAME, this.#name), 10)).readBigUInt64BE());
    return socket;
  }

  #use(socket: Socket): Socket {
    this.#socket = socket.on("error", () => {}).setTimeout(SILENCE_MS, () => socket.destroy(new Error("no answer")));
    return socket;
  }
}

function option(code: number, data = ""): Buffer {
  const bytes = Buffer.from(`IHAVEOPT${"\0".repeat(8)}${data}`);
  bytes.writeUInt32BE(code, 8);
  bytes.writeUInt32BE(bytes.length - 16, 12);
  return bytes;
}

async function exchange(socket: Socket, request: Buffer, answerBytes: number): Promise<Buffer> {
  socket.write(request);
  let answer = Buffer.alloc(0);
  for await (const piece of socket.iterator({ destroyOnReturn: false })) {
    answer = Buffer.concat([answer, piece]);
    if (answer.length >= answerBytes) return answer;
  }
  throw new Error("it closed the connection");
}
