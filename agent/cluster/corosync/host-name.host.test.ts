import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyConfig } from "./config-file.ts";
import { readQuorum } from "./quorum.ts";
import { makeRing, type Ring, type RingNode, ringUnavailable, until } from "./testing/ring.ts";

const TIMEOUT_MS = 60_000;

describe("a host whose own name is not that of its node", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  let n1: RingNode;

  before(async () => {
    ring = await makeRing({ tokenMilliseconds: 1000 });
    n1 = await ring.addNode();
    await ring.addNode();
  });
  after(async () => ring?.[Symbol.asyncDispose]());

  /** @returns the id with which corosync runs on n1 */
  async function idAs(hostName: string): Promise<number | undefined> {
    await n1.host.run("hostname", [hostName], { timeoutMs: TIMEOUT_MS });
    await n1.configure(ring.config(1, [1, 2]));
    n1.start();
    let id: number | undefined;
    const runs = async () => {
      const quorum = await readQuorum(n1.host, { timeoutMs: TIMEOUT_MS });
      id = quorum.state === "Running" ? quorum.nodeId : undefined;
      return id !== undefined;
    };
    await until(`corosync of "${hostName}" runs`, runs, () => n1.log()).finally(n1.kill);
    return id;
  }

  test("runs as its node with an upper-case, qualified or unrelated name", async () => {
    for (const hostName of ["N1", "n1.example.com", "web"]) assert.equal(await idAs(hostName), 1, hostName);
  });

  test("gets no configuration if corosync would mistake it for another node of that name", async () => {
    for (const hostName of ["n2", "n2.example.com"]) {
      assert.equal(await idAs(hostName), 2, hostName);
      const wanted = { conf: ring.config(1, [1, 2]), version: 1, nodeId: 1, allowedWhen: "Stopped" } as const;
      await assert.rejects(applyConfig(n1.host, wanted), { reason: "HostNameTaken" });
    }
  });
});
