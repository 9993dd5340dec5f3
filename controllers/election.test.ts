import assert from "node:assert/strict";
import { it } from "node:test";
import { pino } from "pino";
import { LEASES, leaseHolder } from "../lib/kube/index.ts";
import { ManualClock } from "../lib/kube/testing/index.ts";
import { MemoryApi } from "../simulator/api/memory-api.ts";
import { controllersElection, ELECTION_NAMESPACE } from "./election.ts";

it("one replica leads for all installations, and the others log the leader", async () => {
  const clock = new ManualClock();
  const server = new MemoryApi(clock);
  const replicas = ["first/a", "first/b", "second/c"].map((name) => {
    const [releaseNamespace = "", identity = ""] = name.split("/");
    const said: string[] = [];
    const log = pino({ base: null }, { write: (line) => said.push(JSON.parse(line).msg) });
    const parts = { client: server.client(), clock, log, identity, releaseNamespace };
    const election = controllersElection({ ...parts, electionNamespace: ELECTION_NAMESPACE });
    return { name, said, election };
  });
  const leaders = () => replicas.filter(({ election }) => election.isLeading()).map(({ name }) => name);
  const ended: Promise<void>[] = [];
  for (const { election } of replicas) {
    const untilAborted = (signal: AbortSignal) =>
      new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve(), { once: true }));
    ended.push(election.run(untilAborted));
    await clock.advance(1_000);
  }
  await clock.advance(60_000);
  assert.deepEqual(leaders(), ["first/a"]);
  const lease = await server.client().get(LEASES, { namespace: "kube-system", name: "quorate-controllers" });
  assert.match(lease === undefined ? "" : leaseHolder(lease), /^first\/a_/);
  const [, second, other] = replicas.map(({ said }) => said.filter((line) => line.startsWith("on standby")));
  assert.deepEqual(second, ["on standby: another replica leads"]);
  assert.equal(other?.length, 1);
  assert.match(other?.[0] ?? "", /namespace "first" lead.*uninstall one of the two/);

  const stopped = Promise.all(replicas.map(({ election }) => election.stop()));
  await clock.advance(20_000);
  await Promise.all([stopped, ...ended]);
});
