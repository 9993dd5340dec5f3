import assert from "node:assert/strict";
import type { Server } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { SOCKET_PATH } from "../../keeper/index.ts";
import { type QuorumReply, Refused, type Reply } from "../../keeper/protocol.ts";
import { listen } from "../../keeper/server.ts";
import { CorosyncSource } from "./corosync-source.ts";

const WORD = {
  nodeId: 1,
  ringId: "1.9",
  quorate: true,
  members: [{ nodeId: 1, votes: 1 }],
  votes: { expected: 1, highestExpected: 1, total: 1, needed: 1 },
  flags: ["Quorate"],
};
const BY_COMMAND = `Nodes: 1
Node ID: 1
Ring ID: 1.d
Quorate: Yes
Expected votes: 1
Highest expected: 1
Total votes: 1
Quorum: 1
Flags: Quorate
    Nodeid      Votes Name
         1          1 10.9.0.1 (local)
`;

describe("the state of corosync, as the agent observes it", () => {
  let host: FakeHost;
  let server: Server | undefined;
  let now = 0;
  const clock = { elapsedMs: () => now, wallMs: () => now, sleep: async () => {} };
  beforeEach(() => {
    now = 0;
    server = undefined;
    host = new FakeHost().on(["corosync-quorumtool"], BY_COMMAND);
  });
  afterEach(() => {
    for (const source of sources.splice(0)) source.close();
    server?.close();
    host[Symbol.dispose]();
  });
  const keeperSays = async (reply: QuorumReply | Refused) => {
    server = await listen(host.path(SOCKET_PATH), async ({ op }): Promise<Reply> => {
      if (reply instanceof Refused) throw reply;
      if (op === "quorum") return reply;
      return { ok: true, config: [["totem.cluster_name", "ring"]], statistics: [] };
    });
  };
  const sources: CorosyncSource[] = [];
  const sourceOf = () => {
    const source = new CorosyncSource(host, clock);
    sources.push(source);
    return source;
  };
  const ask = (source = sourceOf()) => source.quorum({ timeoutMs: 1000 });

  it("is the keeper's report with its age, and no command runs", async () => {
    await keeperSays({ ok: true, state: "Running", ageMs: 420, quorum: WORD });
    assert.deepEqual(await ask(), { quorum: { state: "Running", ...WORD }, ageMs: 420 });
    const maps = await sourceOf().maps({ timeoutMs: 1000 });
    assert.equal(maps?.config.get("totem.cluster_name"), "ring");
    assert.deepEqual(host.commands, []);
  });

  it("is unresponsive or absent when the keeper reports that", async () => {
    for (const state of ["Unresponsive", "Stopped"] as const) {
      await keeperSays({ ok: true, state, ageMs: 1400, message: "no answer" });
      assert.deepEqual(await ask(), { quorum: { state, message: "no answer" }, ageMs: 1400 });
      server?.close();
    }
    assert.deepEqual(host.commands, []);
  });

  it("comes from a command if the keeper is absent, older, or cannot query corosync", async () => {
    for (const keeper of [
      undefined,
      new Refused("UnknownOperation", '"op" must be one of hello'),
      { ok: true, state: "Unknown" } as const,
    ]) {
      if (keeper !== undefined) await keeperSays(keeper);
      const { quorum, ageMs } = await ask();
      assert.ok(quorum.state === "Running" && quorum.ringId === "1.d" && ageMs === 0);
      server?.close();
    }
  });

  it("comes from commands for a while after a keeper timeout, then from the keeper again", async () => {
    const source = sourceOf();
    await ask(source);
    await keeperSays({ ok: true, state: "Running", ageMs: 0, quorum: WORD });
    now = 4_999;
    await ask(source);
    assert.equal(host.commands.length, 2);
    now = 5_000;
    await ask(source);
    assert.equal(host.commands.length, 2);
  });
});
