/** The replication network. Connections, certificates and streams are simulated; the schemas and the handler are real. */
import type { ShutdownLink } from "../../agent/ha/shutdown/index.ts";
import { parseRequest, parseResult, SILENCE_MS } from "../../agent/peer/index.ts";
import type { ReplicationTarget, Transport, VolumeStream } from "../../agent/replication/jobs/index.ts";
import {
  answer,
  type Request,
  type Result,
  requireMember,
  type ServedVolumes,
  type Streams,
  type TransferServer,
} from "../../agent/replication/jobs/transfer/index.ts";
import type { VolumeId } from "../../agent/storage/drivers/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { Process } from "../process.ts";
import type { PoolAccess } from "./pool-access.ts";

const REQUEST_MS = 5;
const STREAM_MS = 200;
const POLL_MS = 500;

interface HeldUpStream {
  readonly source: string;
  readonly target: string;
  readonly vmid: number;
  readonly isIncremental: boolean;
  readonly since: number;
  readonly at: number;
}
/** The same timeout as in the agent's real replication client. */
const CONNECT_WITHIN_MS = 10_000;

type Connection = Parameters<typeof answer>[2];

interface Server {
  readonly agent: Process;
  readonly answer: (
    request: Request,
    over: { readonly connection: Connection } & Pick<ServedVolumes, "receiveStream">,
    from: string,
  ) => Promise<Result>;
}

/** Simulates the sending of a replication stream, and resolves when the stream is complete. */
type Sending = (receiver: Process, stopped: AbortSignal) => Promise<void>;

export class Transfers {
  /** Hosts whose replication network is down. */
  readonly cut = new Set<string>();
  /** By host: how long a stream to it takes, in milliseconds, where that is longer than usual. */
  readonly slow = new Map<string, number>();
  /** Hosts to which full replication streams are slow but incremental ones are not, as with large, idle disks. */
  readonly slowWhenFull = new Set<string>();
  /** Each stream that a slow link has held up, and when that last happened. */
  readonly #heldUp = new Map<object, HeldUpStream>();
  /** The streams in progress, including those whose receiver has died. */
  readonly streams = new Set<VolumeId & { from: string; to: string; receiver: Process; since: number }>();
  onStream: ((stream: VolumeStream, from: string) => void) | undefined;
  readonly #servers = new Map<string, Server>();
  readonly #shutdowns = new Map<string, { agent: Process; answer: Parameters<ShutdownLink["serve"]>[0] }>();
  readonly #linked: (one: string, other: string) => boolean;

  constructor(linked: (one: string, other: string) => boolean) {
    this.#linked = linked;
  }

  reaches(one: string, other: string): boolean {
    return !this.cut.has(one) && !this.cut.has(other) && this.#linked(one, other);
  }

  /** The simulated replication server and client of one agent. */
  of(access: PoolAccess): Transport {
    const { agent, pool } = access;
    const identity = { ca: "", cert: "", key: "" };
    return {
      identity: { current: async () => identity, last: async () => identity },
      serve: async (options) => this.#serve(pool.node, { ...options, clock: agent }, agent, options.listen.port),
      connect: ({ node }) => this.to(access, node, () => this.#servers.get(node)),
    };
  }

  shutdownLink(node: string, agent: Process): ShutdownLink {
    return {
      serve: (answer) => this.#shutdowns.set(node, { agent, answer }),
      exchange: async (peer, progress) => {
        await agent.sleep(REQUEST_MS);
        const server = this.#shutdowns.get(peer);
        if (server?.agent.runs && this.reaches(node, peer)) return server.answer(node, progress);
        await agent.sleep(CONNECT_WITHIN_MS);
        throw new QuorateError("NetworkUnreachable", `node "${peer}" cannot be reached`);
      },
    };
  }

  /** A replication target that sends its requests to `server` on `node`. */
  to(access: PoolAccess, node: string, server: () => Server | undefined): ReplicationTarget {
    return targetOf(
      (...asked) => this.#ask(access, node, server, ...asked),
      (stream) => async (receiver, stopped) => {
        const running = { ...stream.volume, from: access.pool.node, to: node, receiver, since: access.agent.time.now };
        this.streams.add(running);
        this.onStream?.(stream, access.pool.node);
        await this.#sending(access, node)(stream)(receiver, stopped).finally(() => this.streams.delete(running));
      },
    );
  }

  #serve(node: string, options: ServedVolumes, agent: Process, port: number): TransferServer {
    const streams = { receives: new Map() } as Streams;
    this.#servers.set(node, {
      agent,
      answer: (request, { connection, ...receiving }, from) =>
        requireMember(options, from).then(() =>
          answer(request, from, connection, { ...options, ...receiving }, streams),
        ),
    });
    const abort = async (vmid?: number) => {
      const chosen = [...streams.receives.values()].filter((receive) => (vmid ?? receive.vmid) === receive.vmid);
      for (const receive of chosen) receive.abort.abort();
      await Promise.all(chosen.map(({ done }) => done));
    };
    return { port, listenOn: async () => undefined, setIdentity: () => undefined, abortReceives: abort, close: abort };
  }

  async #ask(
    { agent, pool }: PoolAccess,
    node: string,
    serverOf: () => Server | undefined,
    request: Request,
    sending?: Sending,
    signal?: AbortSignal,
  ): Promise<Result> {
    const from = pool.node;
    await agent.sleep(REQUEST_MS);
    const server = serverOf();
    const isReachable = () => server?.agent.runs === true && this.reaches(from, node);
    if (server === undefined || !isReachable()) {
      await agent.sleep(CONNECT_WITHIN_MS, signal);
      throw new QuorateError("NetworkUnreachable", `node "${node}" cannot be reached`);
    }
    const connection = { addresses: { local: "" } } as Connection;
    const answered = server.answer(
      parseRequest(request),
      { connection, ...(sending && { receiveStream: receiving(server.agent, sending) }) },
      from,
    );
    const over = new AbortController();
    try {
      const result = await Promise.race([answered, silence(agent, isReachable, over.signal)]);
      if (!isReachable()) await silence(agent, () => false, over.signal);
      return parseResult(request.op, result);
    } catch (error) {
      throw classify(error);
    } finally {
      over.abort();
      // A frozen or killed agent must not receive the response. Its simulated `sleep` blocks while it is not running.
      if (!agent.runs) await agent.sleep(1);
    }
  }

  /** The streams from a host that a slow link has held up after the virtual time `since`. */
  heldUp(node: string, since: number): HeldUpStream[] {
    return [...this.#heldUp.values()].filter(({ source, at }) => source === node && at > since);
  }

  #sending({ agent, pool }: PoolAccess, node: string): (stream: VolumeStream) => Sending {
    return ({ volume, step, signal }) =>
      async (receiver, stopped) => {
        const [began, since] = [receiver.elapsedMs(), agent.time.now];
        const either = signal === undefined ? stopped : AbortSignal.any([stopped, signal]);
        const slowMs = () => (step.from !== undefined && this.slowWhenFull.has(node) ? undefined : this.slow.get(node));
        for (let pause = STREAM_MS; receiver.elapsedMs() - began < (slowMs() ?? 1); pause = POLL_MS) {
          if (slowMs() !== undefined)
            this.#heldUp.set(step, {
              source: pool.node,
              target: node,
              vmid: volume.vmid,
              isIncremental: step.from !== undefined,
              since,
              at: agent.time.now,
            });
          await receiver.sleep(pause, either).catch(() => {
            throw new QuorateError("Aborted", `the transfer to node "${node}" was aborted`);
          });
          if (!agent.runs || !this.reaches(pool.node, node))
            throw new QuorateError("ConnectionLost", `the stream from node "${pool.node}" ended`);
          const source = pool.world.pool(pool.node, volume.storage);
          const isReadable = source.state === "Available" || source.state === "Full";
          const has = (id: string) => source.find(volume)?.snapshots.some((snapshot) => snapshot.id === id) === true;
          if (!isReadable || !has(step.to.id) || !has((step.from ?? step.to).id))
            throw new QuorateError("CommandFailed", `${step.to.name} cannot be read on ${pool.node}`);
        }
      };
  }
}

function receiving(agent: Process, sending: Sending): NonNullable<ServedVolumes["receiveStream"]> {
  return async ({ storage, volume, stream, arrival, signal, admit }) => {
    const arriving = await storage.receive(volume, stream);
    await sending(agent, signal);
    await admit();
    if (signal.aborted) throw new QuorateError("Aborted", "the receive was aborted");
    await arriving.commit(arrival);
    return 1;
  };
}

/** Simulates a replication connection's keepalive: polls the other node, and rejects once it is unreachable. */
async function silence(agent: Process, isReachable: () => boolean, over: AbortSignal): Promise<never> {
  do await agent.sleep(SILENCE_MS, over);
  while (isReachable());
  throw new QuorateError("ConnectionLost", "the other node is silent");
}

function targetOf(
  send: (request: Request, sending?: Sending, signal?: AbortSignal) => Promise<Result>,
  sending: (stream: VolumeStream) => Sending,
): ReplicationTarget {
  let aborted: AbortSignal | undefined;
  const ask = <Op extends Request["op"]>(request: Request & { readonly op: Op }, stream?: Sending) =>
    send(request, stream, aborted) as Promise<Result<Op>>;
  return {
    session: (work, signal) => {
      aborted = signal;
      return work().finally(() => {
        aborted = undefined;
      });
    },
    describe: async (volumes) => {
      const states = await ask({ op: "describe", volumes });
      return volumes.flatMap((id, i) => states.slice(i, i + 1).map((state) => ({ ...state, id })));
    },
    receive: (stream) => {
      const { job, volume, step, marks, stamp } = stream;
      const ends = { to: step.to.id, name: step.to.name, ...(step.from && { from: step.from.id }) };
      return ask(
        { op: "receive", job, volume, stream: ends, ...(marks && { marks }), ...(stamp && { stamp }) },
        sending(stream),
      );
    },
    confirm: async (job, volume, snapshot, stamp) => void (await ask({ op: "confirm", job, volume, snapshot, stamp })),
    discard: (job, volume, versions) => ask({ op: "discard", job, volume, versions }),
    rollBack: async (job, volume, to) => void (await ask({ op: "roll-back", job, volume, to })),
    rollBackWithRecoveryPoint: async (job, volume, to, unlessDuplicates = false) =>
      (await ask({ op: "branch-off", job, volume, to, unlessDuplicates })).kept,
    setAside: async (job, volume) => (await ask({ op: "set-aside", job, volume })).kept,
    remove: async (job, volume) => void (await ask({ op: "remove", job, volume })),
  };
}
