import assert from "node:assert/strict";
import { randomBytes, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectTcp, createServer as createTcpServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import { connect, TLSSocket } from "node:tls";
import { systemClock } from "../../../../lib/clock.ts";
import { QuorateError } from "../../../../lib/errors.ts";
import { until } from "../../../../lib/kube/testing/until.ts";
import { type Logger, processLog } from "../../../../lib/log.ts";
import { localHost } from "../../../host/index.ts";
import type { TlsIdentity } from "../../../peer/index.ts";
import {
  FrameReader,
  FrameType,
  header,
  MAX_ANSWER_BYTES,
  MAX_REQUEST_BYTES,
  messageFrame,
  RateLimit,
  stopwatch,
  UNPROVEN_LIMIT,
} from "../../../peer/index.ts";
import type {
  Command,
  ExpectedStream,
  GuestVolume,
  Receiving,
  StorageDriver,
  VolumeRef,
} from "../../../storage/drivers/index.ts";
import { STREAM_HEAD_BYTES } from "../../../storage/drivers/zfs/zfs-stream.ts";
import type { Verdict } from "./admission.ts";
import { TransferClient, type TransferPeer } from "./client.ts";
import { WINDOW_BYTES } from "./incoming.ts";
import { PROVEN_LIMIT, startTransferServer, type TransferServer, type TransferServerOptions } from "./server.ts";
import { testAuthority } from "./testing/index.ts";

const MIB = 1024 * 1024;
const PATIENT_MS = 600_000;
const volume: GuestVolume = { storage: "tank", vmid: 100, volume: "root", guest: "u1" };
const to = { id: "42", name: "quorate-100-0-20261121T000000Z" };
const sending = { job: "100-0", volume, step: { to }, failure: (error: QuorateError) => error };
const quiet: Logger = Object.assign(processLog("test"), { level: "silent" });

/** A storage whose streams are files. Each test defines the receive command. */
class FileStorage {
  receive: Command = { command: "false", args: [] };
  readonly calls: string[] = [];

  refuses: QuorateError | undefined;
  readonly heads: Buffer[] = [];
  readonly later: Buffer[] = [];
  keepsLater = false;
  readonly wanted: ExpectedStream[] = [];

  readonly guests: (string | undefined)[] = [];

  readonly replication = {
    receive: async (_: unknown, stream: ExpectedStream): Promise<Receiving> => {
      const kind = stream.from === undefined ? "full" : "incremental";
      this.calls.push(`begin ${kind}`);
      return {
        command: this.receive,
        headBytes: STREAM_HEAD_BYTES,
        check: (head) => {
          this.wanted.push(stream);
          this.heads.push(head);
          if (this.refuses !== undefined) throw this.refuses;
        },
        checkMore: (piece) => this.keepsLater && this.later.push(Buffer.from(piece)),
        commit: async ({ job, guest }) => {
          this.calls.push(`finish ${kind} ${job} ${stream.to}`);
          this.guests.push(guest);
        },
        discard: async () => {
          this.calls.push("discard");
        },
      };
    },
    failure: (error: QuorateError) =>
      error.message.includes("no space") ? new QuorateError("NoSpace", error.message) : error,
  };

  readonly driver = {
    name: "tank",
    type: "ZFS",
    replication: this.replication,
    inspect: async (ids: readonly VolumeRef[]) => ids.map((id) => ({ id, exists: false, versions: [] })),
  } as unknown as StorageDriver;
}

let folder: string;
let authority: Awaited<ReturnType<typeof testAuthority>>;
let n1: TlsIdentity;
let n2: TlsIdentity;

before(async () => {
  folder = mkdtempSync(join(tmpdir(), "quorate-transfer-"));
  authority = await testAuthority();
  [n1, n2] = await Promise.all([authority.identity("n1"), authority.identity("n2")]);
});

after(() => rmSync(folder, { recursive: true, force: true }));

let storage: FileStorage;
let server: TransferServer;
let verdict: () => Promise<Verdict>;
let mayList: () => Promise<Verdict>;
let members: string[];
let out: QuorateError | undefined;

beforeEach(async () => {
  storage = new FileStorage();
  verdict = async () => ({ allowed: true });
  mayList = async () => ({ allowed: true });
  members = ["n1", "n2"];
  out = undefined;
  server = await startServer();
});

const startServer = (change: Partial<TransferServerOptions> = {}) =>
  startTransferServer({
    host: localHost(),
    storage: (name) => (name === "tank" ? storage.driver : undefined),
    identity: n2,
    listen: { address: "127.0.0.1", port: 0 },
    isMember: (node) => {
      if (out !== undefined) throw out;
      return members.includes(node);
    },
    vmidOf: (guest) => (guest === "unknown" ? undefined : 100),
    mayList: async (vmid, from) => {
      assert.deepEqual([vmid, from], [100, "n1"]);
      return mayList();
    },
    mayReceive: async (vmid, from) => {
      assert.deepEqual([vmid, from], [100, "n1"]);
      return verdict();
    },
    log: quiet,
    // On a busy machine, honest clients would miss the default limits.
    handshakeWithinMs: PATIENT_MS,
    requestWithinMs: PATIENT_MS,
    ...change,
  });

afterEach(() => server.close());

const clientOf = (identity: TlsIdentity, node = "n2", more: Partial<TransferPeer> = {}) =>
  new TransferClient({ node, addresses: ["127.0.0.1"], port: server.port, identity, ...more });
const shell = (line: string): Command => ({ command: "sh", args: ["-c", line] });
const produce = (line: string) => (output: "pipe" | Socket) =>
  localHost().spawn("sh", ["-c", line], { stdio: ["ignore", output, "pipe"] });
const childrenOf = (pattern: string) =>
  readFileSync("/proc/self/task/".concat(String(process.pid), "/children"), "utf8")
    .split(" ")
    .filter((pid) => pid !== "" && commandOf(pid).includes(pattern));
const commandOf = (pid: string) => {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch {
    return "";
  }
};

for (const isInsecure of [false, true])
  describe(`a stream ${isInsecure ? "in the clear" : "over TLS"}`, () => {
    const client = () => clientOf(n1, "n2", { isInsecure });

    test("arrives as it was sent, is announced only when it is whole, and is named by its id", async () => {
      writeFileSync(
        join(folder, "in"),
        Buffer.from(Array.from({ length: 8 * MIB }, (_, i) => (i * 31 + (i >> 8)) & 255)),
      );
      storage.receive = shell(`cat > ${folder}/out`);
      let seen = 0;
      const bytes = await client().receive({
        ...sending,
        step: { from: { id: "41", name: "mine" }, to },
        produce: produce(`cat ${folder}/in`),
        onBytes: (n) => (seen += n),
      });
      assert.equal(bytes, 8 * MIB);
      assert.equal(seen, 8 * MIB);
      assert.ok(readFileSync(join(folder, "in")).equals(readFileSync(join(folder, "out"))));
      assert.deepEqual(storage.calls, ["begin incremental", "finish incremental 100-0 42"]);
      assert.deepEqual(
        storage.wanted,
        [{ from: "41", to: "42" }],
        "the stream is checked to be the one that was asked for",
      );
    });

    test("may be empty", async () => {
      storage.receive = shell("wc -c | grep -qx 0");
      assert.equal(await client().receive({ ...sending, produce: produce("true") }), 0);
    });

    test("has its header checked before the command gets any byte, however it is split", async () => {
      storage.receive = shell(`cat > ${folder}/checked`);
      const said = "0123456789abcdefghijklmnopqrstuvwxyz".repeat(2);
      const slowly = `for c in ${[...said].join(" ")}; do printf %s $c; done`;
      await client().receive({ ...sending, produce: produce(slowly) });
      assert.equal(readFileSync(join(folder, "checked"), "utf8"), said);
      assert.equal(storage.heads.length, 1);
      assert.ok(
        (storage.heads[0]?.length ?? 0) >= STREAM_HEAD_BYTES && said.startsWith(storage.heads[0]?.toString() ?? "-"),
      );

      await client().receive({ ...sending, produce: produce("printf short") });
      assert.deepEqual([readFileSync(join(folder, "checked"), "utf8"), String(storage.heads[1])], ["short", "short"]);

      storage.refuses = new QuorateError("StreamRefused", "a stream with properties");
      storage.calls.length = 0;
      await assert.rejects(client().receive({ ...sending, produce: produce("cat /dev/zero") }), {
        reason: "StreamRefused",
      });
      assert.equal(readFileSync(join(folder, "checked"), "utf8"), "", "the command was given nothing");
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
    });

    test("succeeds if the receiver detects its end and exits before the end is announced", async () => {
      storage.receive = shell(`head -c ${MIB} >${folder}/whole`);
      // The sender runs for a while after its last byte, which delays the end announcement.
      const bytes = await client().receive({ ...sending, produce: produce(`head -c ${MIB} /dev/zero; sleep 0.5`) });
      assert.equal(bytes, MIB);
      assert.equal(readFileSync(join(folder, "whole")).length, MIB);
      assert.deepEqual(storage.calls, ["begin full", "finish full 100-0 42"]);
    });

    test("a receiver that ends well before the stream does has not received it", async () => {
      storage.receive = shell("head -c 1000 >/dev/null");
      await assert.rejects(client().receive({ ...sending, produce: produce("cat /dev/zero") }), {
        reason: "CommandFailed",
        message: "receiving root: the command ended before the stream did",
      });
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
    });

    test("waits for a slow receiver instead of filling the memory", async () => {
      storage.receive = shell("sleep 0.5; cat >/dev/null");
      const before = process.memoryUsage().rss;
      await client().receive({ ...sending, produce: produce("head -c 200M /dev/zero") });
      assert.ok(process.memoryUsage().rss - before < 150 * MIB);
    });

    test("reports the receiver's failure, and stops an endless sender", async () => {
      storage.receive = shell("head -c 1000000 >/dev/null; echo 'cannot receive: no space' >&2; exit 1");
      await assert.rejects(client().receive({ ...sending, produce: produce("exec cat /dev/zero") }), {
        reason: "NoSpace",
        message: /cannot receive: no space/,
      });
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
      assert.deepEqual(childrenOf("/dev/zero"), []);
    });

    test("a receiver that fails after the last byte fails the transfer", async () => {
      storage.receive = shell("cat >/dev/null; exit 3");
      await assert.rejects(client().receive({ ...sending, produce: produce("echo x") }), {
        reason: "CommandFailed",
        message: /exit code 3/,
      });
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
    });

    test("a sender that fails half way is never taken for the end of the stream", async () => {
      storage.receive = shell("exec cat >/dev/null");
      await assert.rejects(
        client().receive({ ...sending, produce: produce("echo half; echo 'pool went away' >&2; exit 2") }),
        { message: /pool went away/ },
      );
      await server.close();
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
    });

    test("a sender that cannot be started fails the transfer", async () => {
      storage.receive = shell("exec cat >/dev/null");
      const produce = () => localHost().spawn("/nonexistent", [], { stdio: ["ignore", "pipe", "pipe"] });
      await assert.rejects(client().receive({ ...sending, produce }), { message: /not started.*ENOENT/ });
    });

    test("a receiving command that cannot be started fails the transfer", async () => {
      storage.receive = { command: "/nonexistent", args: [] };
      await assert.rejects(client().receive({ ...sending, produce: produce("exec cat /dev/zero") }), {
        message: /ENOENT/,
      });
    });

    test("a killed receiving command is shown as such", async () => {
      storage.receive = shell("exec sh -c 'kill -9 $$'");
      await assert.rejects(client().receive({ ...sending, produce: produce("exec cat /dev/zero") }), {
        message: /SIGKILL/,
      });
    });

    test("an abort stops both sides", async () => {
      storage.receive = shell("exec cat >/dev/null");
      const abort = new AbortController();
      const sent = client().receive({
        ...sending,
        produce: produce("exec cat /dev/zero"),
        signal: abort.signal,
        onBytes: () => abort.abort(),
      });
      await assert.rejects(sent, { reason: "Aborted" });
      await server.close();
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
      assert.deepEqual(childrenOf("cat"), []);
    });

    test("can be aborted by the receiving node when the guest is about to start there", async () => {
      storage.receive = shell("exec cat >/dev/null");
      let started = () => {};
      const running = new Promise<void>((resolve) => (started = resolve));
      const sent = client().receive({ ...sending, produce: produce("exec cat /dev/zero"), onBytes: () => started() });
      sent.catch(() => {});
      await running;
      // Asked before the abort: a process that is ending has no command line.
      const sender = childrenOf("cat").find((pid) => commandOf(pid).includes("/dev/zero"));
      await server.abortReceives(101);
      await server.abortReceives(100);
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
      // The sender is another node: it ends when it sees the closed connection, and nobody here waits for that.
      assert.deepEqual(
        childrenOf("cat").filter((pid) => pid !== sender),
        [],
      );
      await assert.rejects(sent, { reason: "ConnectionLost" });
      assert.deepEqual(childrenOf("cat"), []);
    });

    test("permission that was withdrawn during the stream keeps it from taking effect", async () => {
      storage.receive = shell("cat >/dev/null");
      verdict = async () =>
        storage.calls.length === 0
          ? { allowed: true }
          : { allowed: false, reason: "GuestIsHere", message: "it was recovered to this node" };
      await assert.rejects(client().receive({ ...sending, produce: produce("echo x") }), { reason: "GuestIsHere" });
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
    });
  });

describe("a stream", () => {
  test("is not sent far ahead of the receiver's limit", async () => {
    let [sent, taken, ahead] = [0, 0, 0];
    const limit = new RateLimit(10 * MIB, systemClock);
    // A sender knows of no limit before the receiver's first report, which precedes the first `take`.
    const told = join(folder, "told");
    const take = async (bytes: number) => {
      if (taken === 0) writeFileSync(told, "");
      await limit.take(bytes);
      ahead = Math.max(ahead, sent - taken);
      taken += bytes;
    };
    await server.close();
    server = await startServer({ sharedLimit: () => ({ take }) });
    storage.receive = shell("cat >/dev/null");
    await clientOf(n1, "n2", { compression: "None", isInsecure: true }).receive({
      ...sending,
      produce: produce(`echo; until [ -e ${told} ]; do sleep 0.05; done; head -c 8M /dev/zero`),
      onBytes: (bytes) => (sent += bytes),
    });
    assert.ok(taken === 8 * MIB + 1 && ahead < 2 * WINDOW_BYTES, `${ahead} bytes ahead`);
  });

  test("shares a connection with the other calls of its session, and each of them is admitted again", async () => {
    storage.receive = shell("cat >/dev/null");
    const client = clientOf(n1);
    await client.session(async () => {
      await client.describe([]);
      await server.listenOn([]);
      for (let i = 0; i < 2; i++) assert.equal(await client.receive({ ...sending, produce: produce("echo x") }), 2);
      members = ["n2"];
      await assert.rejects(client.describe([]), { reason: "NotAMember" });
      await assert.rejects(client.describe([]), { reason: "NetworkUnreachable" });
    });
  });

  for (const isInsecure of [false, true])
    test(`passes the limits that both sides have for the receiver's address${isInsecure ? ", an Insecure one too" : ""}`, async () => {
      const taken: Record<string, number> = {};
      const limitOf = (side: string) => (address: string) => ({
        take: async (bytes: number) => {
          taken[`${side} ${address}`] = (taken[`${side} ${address}`] ?? 0) + bytes;
        },
      });
      await server.close();
      server = await startServer({ listen: { address: "127.0.0.2", port: 0 }, sharedLimit: limitOf("in") });
      storage.receive = shell("cat > /dev/null");
      const peer = { node: "n2", addresses: ["127.0.0.2"], port: server.port, identity: n1, isInsecure };
      const client = new TransferClient({ ...peer, sharedLimit: limitOf("out") });
      await client.receive({ ...sending, produce: produce(`head -c ${MIB} /dev/urandom`) });
      assert.deepEqual(taken, { "out 127.0.0.2": MIB, "in 127.0.0.2": MIB });
    });

  test("identifies its Guest", async () => {
    storage.receive = shell("cat >/dev/null");
    const guest = "0b3e4f5a-0000-4000-8000-000000000001";
    const of = (uid: string) => ({ ...sending, volume: { ...volume, guest: uid }, produce: produce("true") });
    await clientOf(n1).receive(of(guest));
    assert.deepEqual(storage.guests, [guest]);
    await assert.rejects(clientOf(n1).receive(of("x tank/y")), { reason: "InvalidName" });
    await assert.rejects(clientOf(n1).receive(of("unknown")), { reason: "GuestNotFound", class: "transient" });
    assert.deepEqual(storage.calls, ["begin full", "finish full 100-0 42"]);
  });

  test("a second stream to the same volume is asked to retry", async () => {
    storage.receive = shell("exec cat >/dev/null");
    let started = () => {};
    const running = new Promise<void>((resolve) => (started = resolve));
    const abort = new AbortController();
    const first = clientOf(n1).receive({
      ...sending,
      produce: produce("exec cat /dev/zero"),
      onBytes: () => started(),
      signal: abort.signal,
    });
    await running;
    await assert.rejects(clientOf(n1).receive({ ...sending, produce: produce("true") }), {
      reason: "Locked",
      class: "transient",
    });
    abort.abort();
    await assert.rejects(first, { reason: "Aborted" });
  });

  test("an Insecure stream goes beside the TLS connection, and is admitted and aborted like any other", async () => {
    let overTls = 0;
    await using tap = createTcpServer((socket) => {
      socket.on("data", (data) => (overTls += data.length));
      pipeline(socket, connectTcp(server.port, "127.0.0.1"), socket, () => {});
    }).listen(0, "127.0.0.1");
    await once(tap, "listening");
    const { port } = tap.address() as { port: number };
    const client = new TransferClient({ node: "n2", addresses: ["127.0.0.1"], port, identity: n1, isInsecure: true });
    storage.receive = shell(`test $(wc -c) = ${8 * MIB}`);
    const send = (name: string) =>
      client.receive({ ...sending, volume: { ...volume, volume: name }, produce: produce("head -c 8M /dev/urandom") });
    assert.deepEqual(await Promise.all([send("root"), send("data")]), [8 * MIB, 8 * MIB]);
    assert.ok(overTls < 20_000, `${overTls} bytes`);
    const onBytes = () => void server.abortReceives(100);
    await assert.rejects(client.receive({ ...sending, produce: produce("exec cat /dev/zero"), onBytes }), {
      reason: "ConnectionLost",
    });
    verdict = async () => ({ allowed: false, reason: "NotOwner", message: "" });
    await assert.rejects(send("root"), { reason: "NotOwner" });
  });

  for (const isAborted of [true, false])
    test(`an Insecure stream whose last data do not come ends ${isAborted ? "by an abort" : "by itself"}, without effect`, {
      timeout: 30_000,
    }, async (t) => {
      storage.receive = shell("head -c 100 >/dev/null");
      const { promise: exited, resolve } = Promise.withResolvers<unknown>();
      // The end is announced, but another process keeps the socket open.
      const leaky = (output: "pipe" | Socket) =>
        produce("head -c 100 /dev/zero; exec 3<&1; cat <&3 2>&- &")(output).on("close", resolve);
      const failed = assert.rejects(clientOf(n1, "n2", { isInsecure: true }).receive({ ...sending, produce: leaky }), {
        reason: "ConnectionLost",
      });
      await exited;
      await until("the command has ended", () => storage.heads.length > 0 && childrenOf("head").length === 0);
      if (isAborted) await server.abortReceives(100);
      else t.mock.method(stopwatch, "elapsedMs", () => performance.now() + 60_000);
      await failed;
      assert.deepEqual(storage.calls, ["begin full", "discard"]);
    });

  test("a node is reached at the first of its addresses that answers, also after it has moved", async () => {
    const at = (...addresses: string[]) =>
      new TransferClient({ node: "n2", addresses, port: server.port, identity: n1 }).describe([]);
    await at("127.0.0.2", "127.0.0.1");
    await server.listenOn(["192.0.2.1", "127.0.0.2"]);
    await at("127.0.0.2");
    await assert.rejects(at("127.0.0.1", "127.0.0.3"), { reason: "NetworkUnreachable", message: /ECONNREFUSED/ });
    await server.listenOn(["127.0.0.1"]);
  });

  test("a stream waits for one that is about to end", async () => {
    storage.receive = shell("exec cat >/dev/null");
    const { promise: running, resolve: started } = Promise.withResolvers<number>();
    const first = clientOf(n1).receive({ ...sending, produce: produce("echo x; sleep 0.5"), onBytes: started });
    await running;
    const second = clientOf(n1).receive({ ...sending, produce: produce("echo yz") });
    assert.deepEqual(await Promise.all([first, second]), [2, 3]);
  });
});

describe("a cut connection", () => {
  test("in the middle of the stream ends the receiving command and the sender", async () => {
    storage.receive = shell("exec cat >/dev/null");
    const cut = await throughProxy(server.port, 3 * MIB);
    const client = new TransferClient({ node: "n2", addresses: ["127.0.0.1"], port: cut.port, identity: n1 });
    await assert.rejects(client.receive({ ...sending, produce: produce("exec cat /dev/zero") }), {
      reason: "ConnectionLost",
      class: "transient",
    });
    await server.close();
    assert.deepEqual(storage.calls, ["begin full", "discard"]);
    assert.deepEqual(childrenOf("cat"), []);
    cut.close();
  });

  test("a slow request gets heartbeats for 90 s, and its client limits each silence to 30 s", async (t) => {
    const { promise: asked, resolve } = Promise.withResolvers<void>();
    const answer = Promise.withResolvers<Verdict>();
    mayList = () => {
      resolve();
      return answer.promise;
    };
    t.mock.timers.enable({ apis: ["setInterval"] });
    const reads = t.mock.method(FrameReader.prototype, "next");
    const writes = t.mock.method(TLSSocket.prototype, "write");
    const described = clientOf(n1).describe([volume]);
    await asked;
    t.mock.timers.tick(600_000);
    answer.resolve({ allowed: true });
    await described;
    const heartbeats = writes.mock.calls.filter(({ arguments: [bytes] }) => bytes[0] === FrameType.Alive);
    const limits = reads.mock.calls.map(({ arguments: [ms] }) => ms);
    // The last heartbeat comes after 90 s, so a request to a hung pool fails after two minutes.
    assert.deepEqual([heartbeats.length, limits.includes(30_000)], [90 / 5, true]);
  });

  test("nobody listens: unreachable, at once", async () => {
    await server.close();
    await assert.rejects(clientOf(n1).describe([]), {
      reason: "NetworkUnreachable",
      class: "transient",
      message: /node "n2" at 127.0.0.1/,
    });
  });
});

describe("who is admitted", () => {
  test("a member", async () => {
    await clientOf(n1).describe([]);
    assert.deepEqual(await clientOf(n1).describe([volume]), [{ id: volume, exists: false, versions: [] }]);
  });

  test("not a node that has left, though its certificate is good", async () => {
    members = ["n2"];
    await assert.rejects(clientOf(n1).describe([]), { reason: "NotAMember", message: /"n1"/ });
  });

  test("not a node that leaves while its stream is under way: what it sent takes no effect", async () => {
    storage.receive = shell("cat >/dev/null");
    const sent = clientOf(n1).receive({ ...sending, produce: produce("echo x"), onBytes: () => (members = ["n2"]) });
    await assert.rejects(sent, { reason: "NotAMember" });
    assert.deepEqual(storage.calls, ["begin full", "discard"]);
  });

  test("nobody, when it cannot be known who belongs to the cluster", async () => {
    out = new QuorateError("OutOfTouch", "not heard of the cluster for 41 s");
    await assert.rejects(clientOf(n1).describe([]), { reason: "OutOfTouch", class: "transient" });
    await assert.rejects(clientOf(n1).channel({ migration: "synchronous" }), { reason: "OutOfTouch" });
    // Only a cluster shutdown gets as far as the handlers, of which this server has none.
    await assert.rejects(clientOf(n1).channel({ migration: "cluster-shutdown" }), { reason: "NotSupported" });
  });

  test("not one with a certificate of another authority, or with none", async () => {
    const stranger = await (await testAuthority()).identity("n1");
    await assert.rejects(clientOf({ ...stranger, ca: n1.ca }).describe([]));
    const socket = connect({ host: "127.0.0.1", port: server.port, ca: n1.ca, checkServerIdentity: () => undefined });
    await assert.rejects(new Promise((_, reject) => socket.on("error", reject)), /certificate required/i);
  });

  test("not an older TLS", async () => {
    const socket = connect({
      ...n1,
      host: "127.0.0.1",
      port: server.port,
      maxVersion: "TLSv1.2",
      checkServerIdentity: () => undefined,
    });
    await assert.rejects(new Promise((_, reject) => socket.on("error", reject)), /protocol version/i);
  });

  test("a client accepts only the intended node", async () => {
    await assert.rejects(clientOf(n1, "n3").describe([]), { reason: "NotAMember", message: /is not node "n3" but n2/ });
    const impostor = await (await testAuthority()).identity("n2");
    server.setIdentity(impostor);
    await assert.rejects(clientOf(n1).describe([]), { reason: "NetworkUnreachable", message: /certificate|signature/ });
  });

  test("renewed certificates are used from the next connection on", async () => {
    const served = async () => {
      const socket = connect({ ...n1, host: "127.0.0.1", port: server.port, checkServerIdentity: () => undefined });
      await once(socket, "secureConnect");
      const { fingerprint256 } = socket.getPeerCertificate();
      socket.destroy();
      return fingerprint256;
    };
    assert.equal(await served(), new X509Certificate(n2.cert).fingerprint256);
    const renewed = await authority.identity("n2");
    server.setIdentity(renewed);
    assert.equal(await served(), new X509Certificate(renewed.cert).fingerprint256);
    await clientOf(await authority.identity("n1")).describe([]);
  });
});

/** What a node answers to these bytes. */
const ask = async (bytes: Buffer) => {
  const socket = connect({ ...n1, host: "127.0.0.1", port: server.port, checkServerIdentity: () => undefined });
  socket.on("error", () => {});
  const reader = new FrameReader(socket, MAX_ANSWER_BYTES);
  socket.write(bytes);
  const frame = await reader.next(PATIENT_MS);
  socket.destroy();
  return JSON.stringify(frame);
};

describe("request limits", () => {
  test("nothing changes without permission, or when the permission check fails", async () => {
    verdict = async () => ({ allowed: false, reason: "GuestIsHere", message: "guest 100 runs on n2" });
    await assert.rejects(clientOf(n1).receive({ ...sending, produce: produce("true") }), {
      reason: "GuestIsHere",
      message: /runs on n2/,
    });
    await assert.rejects(clientOf(n1).discard("100-0", volume, []), { reason: "GuestIsHere" });
    await assert.rejects(clientOf(n1).rollBack("100-0", volume, { name: "x", id: "1" }), { reason: "GuestIsHere" });
    await assert.rejects(clientOf(n1).remove("100-0", volume), { reason: "GuestIsHere" });
    verdict = async () => {
      throw new Error("the API server is away");
    };
    await assert.rejects(clientOf(n1).remove("100-0", volume), {
      reason: "NotAllowed",
      message: /API server is away/,
    });
    assert.deepEqual(storage.calls, []);
  });

  test("accepts only valid volume names on the node's storages", async () => {
    await assert.rejects(clientOf(n1).describe([{ ...volume, storage: "other" }]), {
      reason: "StorageMissing",
    });
    for (const bad of [
      { volume: "../root" },
      { volume: "a@b" },
      { storage: "a/b" },
      { guest: "../u1" },
      { volume: "-r" },
    ]) {
      await assert.rejects(
        clientOf(n1).remove("100-0", { ...volume, ...bad }),
        { reason: "InvalidName" },
        JSON.stringify(bad),
      );
    }
    await assert.rejects(clientOf(n1).remove("101-0", volume), { reason: "InvalidName" }, "a job of another guest");
    assert.deepEqual(storage.calls, []);
  });

  test("limits the duration and number of connections without a certificate", async () => {
    const ended = (socket: Socket) => new Promise<void>((resolve) => socket.once("close", () => resolve()));
    const open = () => {
      const socket = connectTcp({ host: "127.0.0.1", port: server.port });
      return socket.on("error", () => {}).resume();
    };
    const idle = Array.from({ length: UNPROVEN_LIMIT }, open);
    await Promise.all(idle.map((socket) => new Promise((resolve) => socket.once("connect", resolve))));
    await ended(open());
    await assert.rejects(clientOf(n1).describe([]), { class: "transient" });
    assert.ok(idle.every(({ destroyed }) => !destroyed));
    idle[0]?.destroy();
    await until("the server has heard of it", () =>
      clientOf(n1)
        .describe([])
        .then(() => true),
    );
    for (let i = 0; i < 2; i++) await clientOf(n1).describe([]);
    await server.close();
    await Promise.all(idle.map((socket) => socket.destroyed || ended(socket)));
  });

  test("limits connections separately for each authenticated node", async () => {
    const open = async () => {
      const socket = connect({ ...n1, host: "127.0.0.1", port: server.port, checkServerIdentity: () => undefined });
      socket.on("error", () => {}).resume();
      await new Promise((resolve) => socket.once("secureConnect", resolve));
      return socket;
    };
    const idle = await Promise.all(Array.from({ length: PROVEN_LIMIT / 2 }, open));
    idle.push(...(await Promise.all(Array.from({ length: PROVEN_LIMIT / 2 }, open))));
    await assert.rejects(clientOf(n1).describe([]), { class: "transient", reason: "TooManyConnections" });
    await clientOf(n2).describe([]);
    for (const socket of idle) socket.destroy();
    await until("the server has heard of it", () =>
      clientOf(n1)
        .describe([])
        .then(() => true),
    );
  });

  test("a request that is too long is refused before it is read", async () => {
    const socket = connect({ ...n1, host: "127.0.0.1", port: server.port, checkServerIdentity: () => undefined });
    socket.on("error", () => {});
    const reader = new FrameReader(socket, MAX_ANSWER_BYTES);
    socket.write(header(FrameType.Message, MAX_REQUEST_BYTES + 1));
    assert.match(JSON.stringify(await reader.next(PATIENT_MS)), /ProtocolError.*message of 4194305 bytes/);
    socket.destroy();
  });

  test("lists a guest's snapshots only for authorized nodes", async () => {
    assert.equal((await clientOf(n1).describe([volume])).length, 1);
    mayList = async () => ({ allowed: false, reason: "NotOwner", message: "it is owned by n3" });
    const refused = { reason: "NotOwner", message: /node "n1" may not list guest 100 here: it is owned by n3/ };
    await assert.rejects(clientOf(n1).describe([volume]), refused);
    mayList = async () => {
      throw new Error("no answer");
    };
    await assert.rejects(clientOf(n1).describe([volume]), { reason: "NotAllowed" });
  });

  test("disconnects a client that presents no certificate in time", { timeout: 120_000 }, async () => {
    await server.close();
    server = await startServer({ handshakeWithinMs: 1_000 });
    const socket = connectTcp({ host: "127.0.0.1", port: server.port });
    socket.on("error", () => {}).resume();
    await new Promise<void>((resolve) => socket.once("close", () => resolve()));
    // The short limit applies to members too, so one attempt may miss it.
    await until("a member is still served", () => clientOf(n1).describe([]));
  });

  test("answers the hello of an agent of 0.3.0", async () => {
    const hello = messageFrame({ version: 1, op: "ping", speaks: [1, 2] });
    assert.match(await ask(hello), /"speaks":\[2\],"stays":true,"heartbeat":true/);
  });

  test("an invalid request is refused, and the server keeps serving", async () => {
    assert.match(await ask(messageFrame({ version: 99, op: "ping" })), /ProtocolError.*same release/);
    for (const request of [
      null,
      [],
      "x",
      { version: 2 },
      { version: 2, op: "constructor" },
      { version: 2, op: "receive" },
      { version: 2, op: "receive", job: "100-0", volume, stream: { to: "1; rm" } },
    ]) {
      assert.match(await ask(messageFrame(request)), /ProtocolError/, JSON.stringify(request));
    }
    assert.match(await ask(Buffer.from("GET / HTTP/1.1\r\n\r\n")), /ProtocolError/);
    await clientOf(n1).describe([]);
  });
});

test("the rate limit is not exceeded, and changes nothing of the data", async () => {
  storage.receive = shell(`sha256sum > ${folder}/sum`);
  const started = performance.now();
  await clientOf(n1, "n2", { compression: "None" }).receive({
    ...sending,
    produce: produce("head -c 6000000 /dev/zero"),
    bytesPerSecond: 3_000_000,
  });
  const seconds = (performance.now() - started) / 1000;
  // The upper bound depends on the machine. rate-limit.test.ts checks the rate to 5 % on a fake clock.
  assert.ok(seconds > 1.8, `6 MB at 3 MB/s took ${seconds} s`);
  const expected = await localHost().run("sh", ["-c", "head -c 6000000 /dev/zero | sha256sum"], {
    timeoutMs: PATIENT_MS,
  });
  assert.equal(readFileSync(join(folder, "sum"), "utf8"), expected.stdout);
});

test("a slow command gets the very bytes that were sent and checked, compressed or not", async () => {
  const sent = Buffer.concat([Buffer.from(randomBytes(4 * MIB).toString("hex")), randomBytes(8 * MIB)]);
  writeFileSync(join(folder, "in"), sent);
  storage.receive = shell(`sleep 0.1; dd bs=1k of=${folder}/out`);
  storage.keepsLater = true;
  for (const way of [{}, { isInsecure: true }, { compression: "Zstd" }] as const) {
    const bytes = await clientOf(n1, "n2", way).receive({ ...sending, produce: produce(`cat ${folder}/in`) });
    assert.equal(bytes, sent.length);
    assert.ok(readFileSync(join(folder, "out")).equals(sent));
    assert.ok(Buffer.concat([...storage.heads.splice(0), ...storage.later.splice(0)]).equals(sent));
  }
});

test("a limit counts the bytes on the wire, and makes Auto compress", { timeout: 90_000 }, async () => {
  storage.receive = shell(`wc -c | grep -qx ${20 * MIB}`);
  // As it is, this would take 100 s.
  await clientOf(n1).receive({ ...sending, produce: produce("head -c 20M /dev/zero"), bytesPerSecond: 200_000 });
});

/** A TCP proxy that cuts both ways after so many bytes to the server. */
async function throughProxy(port: number, cutAfter: number): Promise<{ port: number; close(): void }> {
  const { connect: connectTcp } = await import("node:net");
  const proxy = createTcpServer((client: Socket) => {
    const upstream = connectTcp(port, "127.0.0.1");
    let passed = 0;
    client.on("data", (chunk) => {
      passed += chunk.length;
      if (passed > cutAfter) {
        client.destroy();
        upstream.destroy();
      } else upstream.write(chunk);
    });
    upstream.on("data", (chunk) => client.write(chunk));
    for (const socket of [client, upstream]) socket.on("error", () => {});
    client.on("close", () => upstream.destroy());
    upstream.on("close", () => client.destroy());
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const address = proxy.address();
  return { port: typeof address === "object" && address !== null ? address.port : 0, close: () => proxy.close() };
}
