import { connect, createServer, type TLSSocket } from "node:tls";
import { systemClock } from "../../../../../lib/clock.ts";
import { classify, QuorateError } from "../../../../../lib/errors.ts";
import { localHost } from "../../../../host/index.ts";
import { Connection, MAX_ANSWER_BYTES, TLS_SETTINGS, type TlsIdentity } from "../../../../peer/index.ts";
import type { CopyMark, StorageDriver, VolumeRef, VolumeState } from "../../../../storage/drivers/index.ts";
import type { VolumeStream } from "../../target.ts";
import { framed } from "../incoming.ts";
import { receiveStream } from "../receive.ts";
import { sendStream } from "../send.ts";

/**
 * A frozen copy of the messages of the last release that had only protocol version 1. New agents meet such agents
 * during an upgrade, so this file must not follow changes of the protocol.
 */

interface OldVolume {
  readonly vmid: number;
  readonly volume: string;
  readonly storage: string;
}

interface OldRequest {
  readonly op: string;
  readonly job: string;
  readonly volume: OldVolume;
  readonly volumes: readonly OldVolume[];
  readonly toGuid: string;
  readonly fromGuid?: string;
  readonly guest?: string;
  readonly marks?: readonly { readonly node: string; readonly guid?: string; readonly also?: true }[];
  readonly snapshots: readonly { readonly name: string; readonly guid: string }[];
  readonly snapshot: { readonly name: string; readonly guid: string };
}

/** The client of protocol version 1: one connection per request, without version negotiation. */
export class Release1Client {
  readonly #port: number;
  readonly #identity: TlsIdentity;

  constructor(port: number, identity: TlsIdentity) {
    this.#port = port;
    this.#identity = identity;
  }

  /** Sends a request and returns its result, or throws the server's error. */
  async ask(request: Partial<OldRequest>): Promise<unknown> {
    return this.#with(request, async (result) => result);
  }

  async send(request: Partial<OldRequest>, stream: VolumeStream): Promise<number> {
    return this.#with({ op: "receive", ...request }, (_, connection) => sendStream(connection, stream, systemClock));
  }

  async #with<T>(request: object, work: (result: unknown, connection: Connection) => Promise<T>): Promise<T> {
    const socket = connect({
      ...this.#identity,
      ...TLS_SETTINGS,
      host: "127.0.0.1",
      port: this.#port,
      checkServerIdentity: () => undefined,
    });
    await new Promise((resolve, reject) => socket.once("secureConnect", resolve).once("error", reject));
    const connection = new Connection(socket, MAX_ANSWER_BYTES);
    try {
      await connection.send({ version: 1, ...request });
      const frame = await connection.reader.next(10_000);
      const answer = (frame.type === "message" ? frame.value : {}) as Record<string, unknown>;
      if (answer.ok !== true)
        throw new QuorateError({ class: "environment", reason: String(answer.reason) }, String(answer.message));
      return await work(answer.result, connection);
    } finally {
      connection.destroy();
    }
  }
}

/** A server of protocol version 1, for one storage. @param port 0 picks a free port */
export async function startRelease1Server(storage: StorageDriver, identity: TlsIdentity, port = 0) {
  const open = new Set<TLSSocket>();
  const server = createServer({ ...identity, ...TLS_SETTINGS, requestCert: true, rejectUnauthorized: true });
  server.on("secureConnection", async (socket) => {
    open.add(socket);
    const connection = new Connection(socket, MAX_ANSWER_BYTES);
    try {
      const first = await connection.reader.next(10_000);
      await connection.send({
        ok: true,
        result: await answer(first.type === "message" ? first.value : {}, storage, connection),
      });
    } catch (error) {
      const { class: errorClass, reason, message } = classify(error);
      await connection.send({ ok: false, class: errorClass, reason, message }).catch(() => {});
    }
    await connection.finish(1_000);
  });
  await new Promise<void>((resolve) => server.listen({ host: "127.0.0.1", port }, () => resolve()));
  const address = server.address();
  return {
    port: typeof address === "object" && address !== null ? address.port : 0,
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      for (const socket of open) socket.destroy();
      await closed;
    },
  };
}

async function answer(message: unknown, driver: StorageDriver, connection: Connection): Promise<unknown> {
  const { version, ...request } = message as OldRequest & { readonly version: unknown };
  const refused = (what: string) => new QuorateError("ProtocolError", what);
  if (version !== 1)
    throw refused(`protocol version ${String(version)} is not 1; bring both agents to the same release`);
  const { volume, job, guest } = request;
  const storage = driver.replication;
  if (storage === undefined) throw new QuorateError("StorageNotReplicable", "it cannot be replicated");
  switch (request.op) {
    case "ping":
      return "pong";
    case "list-snapshots":
      return (await driver.inspect(request.volumes)).map(oldState);
    case "receive": {
      for (const guid of [request.toGuid, request.fromGuid ?? "0"])
        if (typeof guid !== "string") throw refused("malformed guid in a message of the transfer protocol");
      const marks = request.marks?.map(
        ({ node, guid, also }): CopyMark => ({
          node,
          ...(guid === undefined ? {} : { id: guid }),
          ...(also === undefined ? {} : { also }),
        }),
      );
      return receiveStream({
        host: localHost(),
        storage,
        connection,
        incoming: framed(connection, {}, undefined),
        volume,
        stream: { to: request.toGuid, ...(request.fromGuid === undefined ? {} : { from: request.fromGuid }) },
        arrival: { job, guest, marks },
        signal: new AbortController().signal,
        admit: async () => {},
      });
    }
    case "destroy-snapshots":
      return storage.discard(
        volume,
        job,
        request.snapshots.map(({ name, guid }) => ({ name, id: guid })),
      );
    case "roll-back":
      return storage.rollBack(volume, job, { name: request.snapshot.name, id: request.snapshot.guid });
    case "branch-off":
      return {
        kept: await storage.rollBackWithRecoveryPoint(
          volume,
          job,
          { name: request.snapshot.name, id: request.snapshot.guid },
          0,
        ),
      };
    case "destroy-replica":
      return storage.remove(volume, job);
    default:
      throw refused(`malformed op ${JSON.stringify(request.op)} in a message of the transfer protocol`);
  }
}

function oldState({ versions, incarnation, tookOverAt, ...state }: VolumeState): object {
  return {
    ...state,
    snapshots: versions.map(({ id, order, job: _, ...version }) => ({ ...version, guid: id, createTxg: order })),
    guid: incarnation,
    tookOverTxg: tookOverAt,
  };
}

/** A volume as protocol version 1 identifies it. */
export function oldVolume({ vmid, volume, storage }: VolumeRef): OldVolume {
  return { vmid, volume, storage };
}
