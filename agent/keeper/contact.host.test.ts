import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { LONG } from "../../lib/testing/long.ts";
import { makeRing, type Ring, type RingNode, ringUnavailable, until } from "../cluster/corosync/testing/ring.ts";
import { KeeperClient } from "./client.ts";

const CONTACT_MS = 3500;
/** Corosync detects a partition after 2.2 times this timeout. Until then, only the pings reveal it. */
const TOKEN_MS = 3000;
const SOCKET = "/run/keeper.sock";

/** Keepers of two hosts, on a ring of three real corosyncs. */
describe("which hosts reach each other", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  const keepers: ChildProcess[] = [];

  before(async () => {
    ring = await makeRing({ tokenMilliseconds: TOKEN_MS });
    for (let id = 1; id <= 3; id++) await ring.addNode();
    for (const node of ring.nodes) {
      await node.configure(ring.config(1, [1, 2, 3]));
      node.start();
    }
    for (const node of ring.nodes.slice(0, 2)) keepers.push(await startKeeper(node));
    await until("both are in touch", async () => {
      const said = await Promise.all([0, 1].map(ask));
      return said.every((reply) => reply?.contact?.inTouch === true && reply.quorum?.votes.total === 3);
    });
  });
  after(async () => {
    for (const keeper of keepers) if (keeper.kill("SIGKILL")) await once(keeper, "exit");
    await ring?.[Symbol.asyncDispose]();
  });

  const ask = (index: number) => {
    const host = ring.nodes[index]?.host;
    return host === undefined ? undefined : new KeeperClient(host.path(SOCKET)).quorum().catch(() => undefined);
  };
  const silenceOf = (reply: Awaited<ReturnType<typeof ask>>, nodeId: number) =>
    new Map(reply?.contact?.silences).get(nodeId) ?? Number.NaN;

  test("a host that is cut off loses contact", async () => {
    await until("n2 hears n1", async () => silenceOf(await ask(1), 1) < 1500);
    ring.nodes[0]?.link("down");
    const cutAt = systemClock.elapsedMs();
    await until("n1 is out of touch", async () => (await ask(0))?.contact?.inTouch === false);
    const noticedMs = systemClock.elapsedMs() - cutAt;
    if (!LONG) return;
    assert.ok(noticedMs < CONTACT_MS + 2000, `${noticedMs} ms`);
    assert.equal((await ask(0))?.quorum?.quorate, true, "corosync has not noticed it yet");
  });

  test("the others know for how long it has been silent, and that the third is not", async () => {
    let reply: Awaited<ReturnType<typeof ask>>;
    await until("n2 has heard nothing of n1 for 5 s", async () => {
      reply = await ask(1);
      return silenceOf(reply, 1) >= 5000;
    });
    assert.ok(silenceOf(reply, 3) < (LONG ? 1500 : silenceOf(reply, 1)), JSON.stringify(reply?.contact));
    assert.equal(reply?.contact?.inTouch, true);
  });

  test("contact returns when the links recover", async () => {
    ring.nodes[0]?.link("up");
    await until("n1 is in touch", async () => (await ask(0))?.contact?.inTouch === true);
    await until("n2 hears it", async () => silenceOf(await ask(1), 1) < 1500);
  });

  test("a keeper announces a boot without an agent, until it is notified of a renewed Lease", async () => {
    const vacant = async () => (await ask(1))?.vacant?.toSorted().join();
    await until("n2 sees both keepers announce", async () => (await vacant()) === "1,2");
    const first = new KeeperClient(ring.nodes[0]?.host.path(SOCKET) ?? "");
    await first.renewed(await first.clock());
    await until("n1 has withdrawn", async () => (await vacant()) === "2");
  });
});

async function startKeeper(node: RingNode): Promise<ChildProcess> {
  const config = {
    device: "/run/no-watchdog",
    timeoutSeconds: 10,
    proofMaxAgeMilliseconds: 1000,
    contactMaxAgeMilliseconds: CONTACT_MS,
    corosyncTimeoutMilliseconds: 1000,
    descriptorStore: "None",
  };
  await node.host.writeFileAtomic("/run/keeper.json", JSON.stringify(config), { mode: 0o600 });
  const namespaces = ["--target", String(node.pid), "--mount", "--uts", "--net", "--ipc"];
  const program = [
    process.execPath,
    "--disable-warning=ExperimentalWarning",
    join(import.meta.dirname, "../../bin/main.ts"),
  ];
  const files = ["--config", "/run/keeper.json", "--state", "/run/keeper-state.json", "--socket", SOCKET];
  return spawn("setpriv", ["--pdeathsig", "KILL", "nsenter", ...namespaces, ...program, "keeper", ...files], {
    stdio: ["ignore", "ignore", "inherit"],
  });
}
