import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { QDEVICE_SYNC_TIMEOUT_MS } from "../../../controllers/ha/step/index.ts";
import { type CorosyncConfig, renderCorosync } from "../../../controllers/membership/index.ts";
import { qdeviceController } from "../../../controllers/qdevice/index.ts";
import { type Cluster, COROSYNC_KEYS, QNETD, qdeviceEntries } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { LONG } from "../../../lib/testing/long.ts";
import { readQuorum } from "../corosync/quorum.ts";
import { makeRing, type Ring, type RingNode, ringUnavailable, until } from "../corosync/testing/ring.ts";
import { type Credentials, ensureDatabase } from "./certificate-database.ts";

const TOKEN_MS = 1000;
/** Token and consensus, and the wait for the QDevice's vote. */
const NOTICED_WITHIN_MS = 2.2 * TOKEN_MS + QDEVICE_SYNC_TIMEOUT_MS;
const SCRIPT = join(import.meta.dirname, "../../../bin/quorate-qnetd");

/** Two hosts with real corosync and corosync-qdevice, and a third with corosync-qnetd. */
describe("a QDevice for two hosts", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  let server: Credentials;
  const daemons = new Map<string, ChildProcess>();

  before(async () => {
    ring = await makeRing({ tokenMilliseconds: TOKEN_MS });
    for (let id = 1; id <= 3; id++) await ring.addNode();
    const made = await certificates();
    server = made.server;
    await startQnetd(server);
    for (const node of pair()) {
      await node.host.writeFileAtomic("/etc/corosync/authkey", ring.authkey, { mode: 0o400 });
      await node.host.writeFileAtomic("/etc/corosync/corosync.conf", renderCorosync(CONFIG, 1), { mode: 0o644 });
      assert.equal(await ensureDatabase(node.host, made.client), true);
      assert.equal(await ensureDatabase(node.host, made.client), false, "it is made once");
      node.start();
    }
    await until("the two hosts are members", async () => (await votesOf(1)) === 2 && (await votesOf(2)) === 2);
    for (const node of pair()) await startDevice(node);
    await until("the device votes with both", async () => (await votesOf(1)) === 3 && (await votesOf(2)) === 3);
  });
  after(async () => {
    for (const daemon of daemons.values()) await end(daemon);
    await ring?.[Symbol.asyncDispose]();
  });

  const pair = () => ring.nodes.slice(0, 2);
  const host = (id: number) => (ring.nodes[id - 1] as RingNode).host;
  const quorumOf = async (id: number) => {
    const quorum = await readQuorum(host(id), { timeoutMs: 60_000 });
    return quorum.state === "Running" ? quorum : undefined;
  };
  const votesOf = async (id: number) => (await quorumOf(id))?.votes.total;

  /** Runs in the namespaces of a node, and ends with this process. */
  const run = (name: string, node: RingNode, command: readonly string[]) => {
    const inside = ["nsenter", "--target", String(node.pid), "--mount", "--uts", "--net", "--ipc"];
    const daemon = spawn("setpriv", ["--pdeathsig", "KILL", ...inside, ...command], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    daemons.set(name, daemon);
  };
  async function startQnetd({ authority, identity }: Credentials): Promise<void> {
    const node = ring.nodes[2] as RingNode;
    await node.host.writeFileAtomic("/run/certificates/ca.crt", authority, { mode: 0o600 });
    await node.host.writeFileAtomic("/run/certificates/qnetd.p12", identity, { mode: 0o600 });
    run("qnetd", node, [SCRIPT, "/run/certificates", "/run/qnetd"]);
  }
  async function startDevice(node: RingNode): Promise<void> {
    await node.host.folders.make("/run/corosync-qdevice", 0o755);
    run(`device ${node.id}`, node, ["corosync-qdevice", "-f"]);
  }

  test("the host that is cut off loses quorum, and the other keeps it", async (t) => {
    const lost: string[] = [];
    let watches = true;
    const watch = (async () => {
      while (watches) if ((await quorumOf(2))?.quorate === false) lost.push("n2 lost quorum");
    })();
    t.after(async () => {
      watches = false;
      ring.nodes[0]?.link("up");
      await watch;
    });
    ring.nodes[0]?.link("down");
    const noticedMs = await until("n1 has lost quorum", async () => (await quorumOf(1))?.quorate === false);
    await until("n2 goes on with the device", async () => {
      const quorum = await quorumOf(2);
      return quorum?.members.length === 1 && quorum.votes.total === 2 && quorum.quorate;
    });
    watches = false;
    await watch;
    if (LONG) assert.ok(noticedMs <= NOTICED_WITHIN_MS, `${noticedMs} ms, more than ${NOTICED_WITHIN_MS}`);
    assert.deepEqual(lost, []);
    ring.nodes[0]?.link("up");
    await until("both are members again", async () => (await votesOf(1)) === 3 && (await votesOf(2)) === 3);
  });

  test("without qnetd two hosts continue, and have its vote again when it is back", async () => {
    await end(daemons.get("qnetd"));
    await until("its vote is gone", async () => (await votesOf(1)) === 2);
    assert.equal((await quorumOf(1))?.quorate, true);
    await until("the daemon is alive without it", async () => (await quorumOf(1))?.members[0].qdevice === "A,NV,NMW");
    await startQnetd(server);
    await until("its vote is back", async () => (await votesOf(1)) === 3);
  });

  test("a server with the certificate of another authority gives no vote", async () => {
    await end(daemons.get("qnetd"));
    await startQnetd((await certificates()).server);
    await until("the vote of the real one is gone", async () => (await votesOf(1)) === 2);
    const from = systemClock.elapsedMs();
    await until("some tries have failed", async () => systemClock.elapsedMs() - from > 5000);
    assert.equal(await votesOf(1), 2);
  });
});

async function end(daemon: ChildProcess | undefined): Promise<void> {
  if (daemon === undefined || daemon.exitCode !== null || daemon.signalCode !== null) return;
  const ended = once(daemon, "exit");
  daemon.kill("SIGKILL");
  await ended;
}

const CONFIG: CorosyncConfig = {
  clusterName: "pair",
  cipher: "aes256",
  hash: "sha256",
  tokenMilliseconds: TOKEN_MS,
  tokenCoefficientMilliseconds: 125,
  realtime: false,
  links: [{ number: 0, priority: 1 }],
  nodes: [1, 2].map((id) => ({
    name: `n${id}`,
    nodeId: id,
    votes: 1,
    addresses: [{ link: 0, address: `10.9.0.${id}` }],
  })),
  qdevice: { host: "10.9.0.3", port: 5403, algorithm: "ffsplit", tieBreaker: "lowest", votes: 1 },
};

/** As the controllers make them. */
async function certificates() {
  const cluster = { metadata: { name: "pair", namespace: "lab" }, spec: { qdevice: { managed: true } } };
  const secrets = new Map<string, Record<string, string>>();
  const client = {
    get: async (_: unknown, { name }: { name: string }) =>
      secrets.has(name) ? { metadata: { name }, data: secrets.get(name) } : undefined,
  };
  const controller = qdeviceController({ client: client as never, releaseNamespace: "quorate", clock: systemClock });
  for (const namespace of ["quorate", "lab", "quorate", "lab"]) {
    const snapshot = { namespace, nodes: [], clusters: namespace === "lab" ? [cluster as Cluster] : [] };
    let facts: object = {};
    for (;;) {
      const plan = controller.plan(snapshot as never, undefined, NOW, facts);
      if (!("needs" in plan)) {
        for (const { object, key, change } of writesIn(plan.work))
          secrets.set(object?.metadata.name ?? key?.name ?? "", {
            ...secrets.get(object?.metadata.name ?? key?.name ?? ""),
            ...(object ?? change)?.data,
          });
        break;
      }
      for (const name of plan.needs)
        facts = { ...facts, [name]: await controller.gather[name](snapshot as never, NOW, facts) };
    }
  }
  const entries = qdeviceEntries("lab", "pair");
  const read = (secret: string, entry: string) => Buffer.from(secrets.get(secret)?.[entry] ?? "", "base64");
  const authority = read(COROSYNC_KEYS, entries.authority).toString();
  return {
    server: { authority, identity: read(QNETD, "qnetd.p12") },
    client: { authority, identity: read(COROSYNC_KEYS, entries.identity) },
  };
}

const NOW = { elapsedMs: 0, wallMs: Date.now(), changes: 0 };

interface SecretWrite {
  readonly object?: { readonly metadata: { readonly name: string }; readonly data: Record<string, string> };
  readonly key?: { readonly name: string };
  readonly change?: { readonly data: Record<string, string> };
}

function writesIn(work: unknown): SecretWrite[] {
  const { work: parts } = work as { work?: unknown[] };
  return parts === undefined ? [work as SecretWrite] : parts.flatMap(writesIn);
}
