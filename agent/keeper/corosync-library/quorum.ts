import { promisify } from "node:util";
import koffi, { type TypeObject } from "koffi";
import { CorosyncError, LibraryMissing } from "./errors.ts";

/** Quorum, membership and votes, as the local corosync reports them. */
export interface QuorumState {
  nodeId: number;
  /** `<representative>.<sequence>` in hexadecimal, as in corosync-quorumtool. Changes with each membership. */
  ringId: string;
  quorate: boolean;
  /** Corosync's members, sorted by node id. With a QDevice, `qdevice` has corosync-quorumtool's flags (`A,V,NMW`). */
  members: { nodeId: number; votes: number; qdevice?: string }[];
  votes: { expected: number; highestExpected: number; total: number; needed: number };
  /** Votequorum flags, e.g. Quorate, 2Node, WaitForAll, Qdevice. */
  flags: string[];
  /** Votes that the QDevice grants to this node's partition. Absent without a QDevice. */
  qdeviceVotes?: number;
}

/** Queries quorum through corosync's libraries, over persistent connections, without starting a process. */
export interface QuorumLibrary {
  /**
   * Reads the quorum state. Waits while corosync is frozen, and must not be called concurrently.
   * @throws CorosyncError if there is no answer; LibraryMissing if the host lacks the libraries
   */
  ask(): Promise<QuorumState>;
}

const OK = 1;
const TRY_AGAIN = 6;
const TRACK_CURRENT = 1;
/** CS_DISPATCH_ALL: delivers all pending notifications without blocking. */
const DISPATCH_ALL = 2;
const MODEL_V1 = 1;
/** Buffer size for struct votequorum_info (nine numbers and a 255-byte name), rounded up. */
const INFO_BYTES = 512;
/** Each corosync member's votes are cached for this many quorum queries, or until the quorum state changes. */
const MEMBERS_EVERY = 10;

const FLAGS: readonly (readonly [number, string])[] = [
  [1, "2Node"],
  [2, "Quorate"],
  [4, "WaitForAll"],
  [8, "LastManStanding"],
  [16, "AutoTieBreaker"],
  [32, "AllowDownscale"],
  [64, "Qdevice"],
];
const QUORATE = 2;
const QDEVICE = { registered: 64, alive: 128, votes: 256, masterWins: 512 };

interface Notification {
  quorate: boolean;
  ringId: string;
  members: number[];
}

interface Info {
  nodeId: number;
  nodeVotes: number;
  expected: number;
  highestExpected: number;
  total: number;
  needed: number;
  flags: number;
  qdeviceVotes: number;
}

type Call = (...args: unknown[]) => Promise<number>;

interface Bindings {
  quorumInitialize: Call;
  quorumTrackstart: Call;
  quorumFinalize: Call;
  votequorumInitialize: Call;
  votequorumGetinfo: Call;
  votequorumFinalize: Call;
  /** libquorum's `quorum_dispatch`: delivers pending notifications synchronously, without waiting for new ones. */
  quorumDispatch: (handle: bigint, what: number) => number;
  /** Corosync's latest quorum notification, as delivered by `quorumDispatch`. */
  handedOver: { last: Notification | undefined };
  callbacks: { model: number; notify: unknown; nodelist: null };
}

let bindings: Bindings | undefined;

/** Loads corosync's libquorum and libvotequorum, once. @throws LibraryMissing */
export function loadQuorumLibrary(): Bindings {
  bindings ??= bind();
  return bindings;
}

function bind(): Bindings {
  try {
    const quorum = koffi.load("libquorum.so.5");
    const votequorum = koffi.load("libvotequorum.so.8");
    const ring = koffi.struct({ nodeid: "uint32_t", seq: "uint64_t" });
    const notify = koffi.proto("void", ["uint64_t", "uint32_t", ring, "uint32_t", "void *"]);
    const callbacks = koffi.struct({ model: "uint32_t", notify: koffi.pointer(notify), nodelist: "void *" });
    const handedOver: Bindings["handedOver"] = { last: undefined };
    const onNotify = koffi.register(
      (_: unknown, quorate: number, { nodeid, seq }: { nodeid: number; seq: number }, count: number, list: unknown) => {
        const members = count === 0 ? [] : [...(koffi.decode(list, "uint32_t", count) as Iterable<number>)];
        const ringId = `${nodeid.toString(16)}.${BigInt(seq).toString(16)}`;
        handedOver.last = { quorate: quorate === 1, ringId, members };
      },
      koffi.pointer(notify),
    );
    const call = (library: typeof quorum, name: string, args: (string | TypeObject)[]): Call =>
      promisify(library.func(name, "int", args).async) as Call;
    return {
      quorumInitialize: call(quorum, "quorum_model_initialize", [
        "void *",
        "uint32_t",
        koffi.pointer(callbacks),
        "void *",
        "void *",
      ]),
      quorumTrackstart: call(quorum, "quorum_trackstart", ["uint64_t", "uint32_t"]),
      quorumFinalize: call(quorum, "quorum_finalize", ["uint64_t"]),
      votequorumInitialize: call(votequorum, "votequorum_initialize", ["void *", "void *"]),
      votequorumGetinfo: call(votequorum, "votequorum_getinfo", ["uint64_t", "uint32_t", "void *"]),
      votequorumFinalize: call(votequorum, "votequorum_finalize", ["uint64_t"]),
      quorumDispatch: quorum.func("quorum_dispatch", "int", ["uint64_t", "uint32_t"]),
      handedOver,
      callbacks: { model: MODEL_V1, notify: onNotify, nodelist: null },
    };
  } catch (error) {
    throw new LibraryMissing(
      `corosync's libraries cannot be used (libquorum.so.5 and libvotequorum.so.8, which come with corosync 3.1): ${error instanceof Error ? error.message : error}`,
    );
  }
}

/**
 * Creates a reader of corosync's quorum. The ring id and the quorate flag come from one libquorum message, because
 * libvotequorum can pair a new ring id with the old flag. Only the votes come from libvotequorum.
 */
export function quorumLibrary(): QuorumLibrary {
  return new QuorumClient();
}

interface Connection {
  readonly quorum: bigint;
  readonly votes: bigint;
}

class QuorumClient implements QuorumLibrary {
  #connection: Connection | undefined;
  #members: { of: string; asked: number; list: QuorumState["members"] } | undefined;

  async ask(): Promise<QuorumState> {
    const library = loadQuorumLibrary();
    try {
      this.#connection ??= await connect(library);
      const { said, own } = await question(library, this.#connection);
      const { expected, highestExpected, total, needed, flags, nodeId } = own;
      return {
        nodeId,
        ringId: said.ringId,
        quorate: said.quorate,
        members: await this.#membersOf(library, this.#connection.votes, said, own),
        votes: { expected, highestExpected, total, needed },
        flags: FLAGS.filter(([bit]) => (flags & bit) !== 0).map(([, name]) => name),
        ...((flags & QDEVICE.registered) === 0
          ? {}
          : { qdeviceVotes: (flags & QDEVICE.votes) === 0 ? 0 : own.qdeviceVotes }),
      };
    } catch (error) {
      // Drop the connection after a failed query: corosync may have restarted, or may still send the late answer.
      const broken = this.#connection;
      this.#connection = undefined;
      this.#members = undefined;
      if (broken !== undefined) {
        await library.quorumFinalize(broken.quorum);
        await library.votequorumFinalize(broken.votes);
      }
      throw error;
    }
  }

  async #membersOf(
    library: Bindings,
    votes: bigint,
    notification: Notification,
    own: Info,
  ): Promise<QuorumState["members"]> {
    const of = JSON.stringify([notification, { ...own }]);
    const known = this.#members;
    if (known?.of === of && ++known.asked < MEMBERS_EVERY) return known.list;
    const hasQdevice = (own.flags & QDEVICE.registered) !== 0;
    const list: QuorumState["members"] = [];
    for (const nodeId of [...notification.members].sort((a, b) => a - b)) {
      const { nodeVotes, flags } = nodeId === own.nodeId ? own : await info(library, votes, nodeId);
      list.push({ nodeId, votes: nodeVotes, ...(hasQdevice ? { qdevice: registration(flags) } : {}) });
    }
    this.#members = { of, asked: 0, list };
    return list;
  }
}

async function connect(library: Bindings): Promise<Connection> {
  const [quorumHandle, votesHandle] = [Buffer.alloc(8), Buffer.alloc(8)];
  const type = Buffer.alloc(4);
  check(
    "quorum_model_initialize",
    await library.quorumInitialize(quorumHandle, MODEL_V1, library.callbacks, type, null),
  );
  const quorum = quorumHandle.readBigUInt64LE();
  const result = await library.votequorumInitialize(votesHandle, Buffer.alloc(64));
  if (result !== OK) {
    await library.quorumFinalize(quorum);
    check("votequorum_initialize", result);
  }
  return { quorum, votes: votesHandle.readBigUInt64LE() };
}

async function question(
  library: Bindings,
  { quorum, votes }: Connection,
): Promise<{ readonly said: Notification; readonly own: Info }> {
  library.handedOver.last = undefined;
  check("quorum_trackstart", await library.quorumTrackstart(quorum, TRACK_CURRENT));
  check("quorum_dispatch", library.quorumDispatch(quorum, DISPATCH_ALL));
  const said = library.handedOver.last as Notification | undefined;
  if (said === undefined) throw new CorosyncError("corosync did not report its ring");
  const own = await info(library, votes, 0);
  if (said.quorate !== ((own.flags & QUORATE) !== 0))
    throw new CorosyncError(
      "corosync is between two memberships and reports both that it is quorate and that it is not",
    );
  return { said, own };
}

async function info(library: Bindings, handle: bigint, nodeId: number): Promise<Info> {
  const bytes = Buffer.alloc(INFO_BYTES);
  check("votequorum_getinfo", await library.votequorumGetinfo(handle, nodeId, bytes));
  const at = (index: number) => bytes.readUInt32LE(index * 4);
  return {
    nodeId: at(0),
    nodeVotes: at(2),
    expected: at(3),
    highestExpected: at(4),
    total: at(5),
    needed: at(6),
    flags: at(7),
    qdeviceVotes: at(8),
  };
}

/** Formats a member's QDevice flags as corosync-quorumtool does. */
function registration(flags: number): string {
  if ((flags & QDEVICE.registered) === 0) return "NR";
  return [
    (flags & QDEVICE.alive) === 0 ? "NA" : "A",
    (flags & QDEVICE.votes) === 0 ? "NV" : "V",
    (flags & QDEVICE.masterWins) === 0 ? "NMW" : "MW",
  ].join();
}

function check(call: string, result: number): void {
  if (result === OK) return;
  throw new CorosyncError(
    result === TRY_AGAIN ? "corosync is busy and asks to try again" : `no corosync to ask: ${call}: error ${result}`,
  );
}
