/** Migrations from their creation to their end, with the shipped CRM on an API server in memory. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CLUSTERS, findCondition, GUESTS, GUESTS_ANNOTATION, HA_RESOURCES, MIGRATIONS } from "../../crds/index.ts";
import { arrivedWithoutHa, atTarget, verdictOf } from "./migration-verdict.ts";
import { CrmWorld, memoryServer } from "./testing/index.ts";

/** Three nodes, and web on n1, where it runs. */
async function cluster(options: Pick<CrmWorld["options"], "wrap"> = {}): Promise<CrmWorld> {
  const world = new CrmWorld({ server: memoryServer(), namespace: "moves", nodes: ["n1", "n2", "n3"], ...options });
  await world.start();
  await world.guest("web", "n1");
  await world.until("web runs", async () => (await place(world)) === "Started n1");
  await world.pass(2);
  return world;
}

const migrate = (world: CrmWorld, name: string, targetNodeName: string, more: object = {}) =>
  world.apply([{ kind: "Migration", metadata: { name }, spec: { guestName: "web", targetNodeName, ...more } }]);
const disarm = (world: CrmWorld, mode: "Freeze" | null) =>
  world.client.mergePatch(
    CLUSTERS,
    { namespace: world.namespace, name: "lab" },
    { spec: { ha: { disarm: mode } } },
    { fieldManager: "user" },
  );
const cancel = (world: CrmWorld, name: string) => world.client.delete(MIGRATIONS, { namespace: world.namespace, name });
const place = async (world: CrmWorld) => {
  const { status } = await world.get(HA_RESOURCES, "web");
  return `${status?.state} ${status?.nodeName}`;
};
const owner = async (world: CrmWorld) => (await world.get(GUESTS, "web")).status?.nodeName;
/** Its state and its only condition: `Pending Unknown Waiting: the message`. */
const said = async (world: CrmWorld, name: string) => {
  const migration = await world.get(MIGRATIONS, name);
  const { status, reason, message } = findCondition(migration, "Succeeded") ?? {};
  assert.equal(migration.status?.conditions?.length ?? 0, migration.status === undefined ? 0 : 1);
  return `${migration.status?.state} ${status} ${reason}: ${message}`;
};
/** The agent of its node answers the present command, and no other. */
const answer = async (world: CrmWorld, outcome: "Ok" | "Failed", message?: string) => {
  const { nodeName = "", command } = (await world.get(HA_RESOURCES, "web")).status ?? {};
  await world.answer("web", nodeName, command?.uid ?? "", outcome, message);
};

describe("migrations of one guest", () => {
  it("run sequentially, oldest first, and report which one they wait for", async () => {
    const world = await cluster();
    world.obeys = false;
    await migrate(world, "z", "n2");
    await world.pass(1);
    await migrate(world, "a", "n3");
    await world.pass(2);
    assert.match(await said(world, "z"), /^Running Unknown Moving: "web" moves from n1 to n2; to cancel, delete/);
    assert.equal(await said(world, "a"), 'Pending Unknown Waiting: Migration "z" of this guest runs first');
    await answer(world, "Ok");
    await world.pass(2);
    assert.equal(await owner(world), "n2");
    assert.match(await said(world, "z"), /^Running Unknown Starting: "web" belongs to n2 now and starts there/);
    world.obeys = true;
    await world.until("the second one", async () => (await place(world)) === "Started n3");
    await world.pass(2);
    assert.equal(await said(world, "z"), 'Succeeded True Arrived: "web" runs on n2');
    assert.equal(await said(world, "a"), 'Succeeded True Arrived: "web" runs on n3');
    const { status } = await world.get(MIGRATIONS, "a");
    assert.deepEqual([status?.sourceNodeName, status?.mode], ["n2", "Relocate"]);
  });

  it("have the source fenced that dies after its answer, while its Lease still names the guest", async () => {
    const world = await cluster();
    world.annotations.set("n1", { [GUESTS_ANNOTATION]: '{"web":""}' });
    world.obeys = false;
    await migrate(world, "m", "n2");
    await world.pass(3);
    await answer(world, "Ok");
    world.reports.delete("n1");
    await world.pass(8);
    assert.equal(await place(world), "Relocate n1", "n2 would refuse the start until n1 is fenced");
    world.membership(["n2", "n3"]);
    await world.pass(30);
    assert.match(await place(world), /^Started n[23]$/);
  });

  it("fail when a failover, and not the move, has brought the guest to the target", async () => {
    const world = await cluster();
    world.reports.delete("n1");
    world.membership(["n2", "n3"]);
    await world.pass(8);
    await migrate(world, "m", "n2");
    await world.until("the failover", async () => (await place(world)) === "Started n2");
    await world.pass(3);
    assert.match(await said(world, "m"), /^Failed False MoveFailed: n1 failed .* may lack its last writes/);
    for (const node of ["n3", "n2"]) {
      await migrate(world, node, node);
      await world.until("the move", async () => (await said(world, node)).startsWith("Succeeded"));
    }
  });

  it("fail after a failover through a third node, unless the guest was on the target already", () => {
    const record = { state: "Stopped", node: "n3", failover: { from: "n1" } };
    const stateFrom = (sourceNodeName?: string) =>
      atTarget({ spec: { guestName: "web", targetNodeName: "n3" }, status: { sourceNodeName } }, record).state;
    assert.deepEqual(["n2", "n3", undefined].map(stateFrom), ["Failed", "Succeeded", "Succeeded"]);
  });

  it("end independently: an invalid one does not fail the others", async () => {
    const world = await cluster();
    await migrate(world, "bad", "n99");
    await migrate(world, "good", "n2");
    await world.until("the move", async () => (await place(world)) === "Started n2");
    await world.pass(2);
    assert.match(await said(world, "bad"), /^Failed False TargetNotFound: there is no ClusterNode "n99"/);
    assert.match(await said(world, "good"), /^Succeeded True Arrived/);
  });

  it("name a lock that an administrator has set", async () => {
    const world = await cluster();
    world.obeys = false;
    const key = { namespace: world.namespace, name: "web" };
    await world.client.mergePatch(
      GUESTS,
      key,
      { status: { lock: "mine" } },
      { fieldManager: "user", subresource: "status" },
    );
    await migrate(world, "m", "n2");
    await world.pass(3);
    assert.match(await said(world, "m"), /^Running Unknown Moving: "web" waits on n1: status.lock "mine" blocks/);
  });

  it("wait while the guest is busy, and then begin", async () => {
    const world = await cluster();
    await disarm(world, "Freeze");
    await world.pass(3);
    await migrate(world, "m", "n2");
    await world.pass(2);
    assert.match(await said(world, "m"), /^Pending Unknown (Disarmed|GuestBusy)/);
    await disarm(world, null);
    await world.until("the move", async () => (await place(world)) === "Started n2");
  });

  it("report the agent's error when the move fails", async () => {
    const world = await cluster();
    world.obeys = false;
    await migrate(world, "m", "n2");
    await world.pass(2);
    await answer(world, "Failed", "TargetModified: n2 has an old disk");
    await world.pass(2);
    assert.equal(await place(world), "Started n1");
    assert.match(
      await said(world, "m"),
      /^Failed False MoveFailed: .* it is on n1 \(TargetModified: n2 has an old disk\)/,
    );
  });

  it("report that error even if the round fails, and the result of the next command replaces it", async () => {
    let losesReply = false;
    const world = await cluster({
      wrap: (client) => ({
        ...client,
        applyStatus: async (type, object, options) => {
          const written = await client.applyStatus(type, object, options);
          if (losesReply && type.kind === "HAResource") throw new Error("the reply was lost");
          return written;
        },
      }),
    });
    world.obeys = false;
    await migrate(world, "m", "n2");
    await world.pass(2);
    await answer(world, "Failed", "TargetModified: n2 has an old disk");
    losesReply = true;
    await world.until("the next command", async () => (await place(world)) === "Started n1");
    assert.match(await said(world, "m"), /^Running/);
    losesReply = false;
    await answer(world, "Ok");
    await world.pass(5);
    assert.match(await said(world, "m"), /^Failed False MoveFailed: .*TargetModified: n2 has an old disk/);
  });
});

describe("a migration that is deleted", () => {
  it("while it waits, never begins", async () => {
    const world = await cluster();
    world.obeys = false;
    await migrate(world, "a", "n2");
    await world.pass(1);
    await migrate(world, "b", "n3");
    await world.pass(1);
    await cancel(world, "b");
    world.obeys = true;
    await world.until("the first one", async () => (await place(world)) === "Started n2");
    await world.pass(5);
    assert.equal(await place(world), "Started n2");
  });

  it("while its guest moves, leaves it on its node, also when another leader sees that, and when the agent was done", async () => {
    for (const later of ["the same leader", "another leader", "done"]) {
      const world = await cluster();
      world.obeys = false;
      await migrate(world, "m", "n2");
      await world.pass(2);
      assert.equal(await place(world), "Relocate n1");
      if (later === "another leader") world.newLeader();
      if (later === "done") await answer(world, "Ok");
      await cancel(world, "m");
      await world.pass(2);
      assert.equal(await place(world), "Started n1", later);
      const { command } = (await world.get(HA_RESOURCES, "web")).status ?? {};
      assert.deepEqual([command?.action, command?.migrationUid], ["Start", undefined]);
      world.obeys = true;
      await world.pass(5);
      assert.deepEqual([await place(world), await owner(world)], ["Started n1", "n1"], later);
    }
  });

  it("when its guest belongs to the target, does not take it back", async () => {
    const world = await cluster();
    world.obeys = false;
    await migrate(world, "m", "n2");
    await world.pass(2);
    await answer(world, "Ok");
    await world.pass(1);
    await cancel(world, "m");
    await world.pass(3);
    assert.deepEqual([await place(world), await owner(world)], ["Started n2", "n2"]);
  });
});

describe("an impossible migration", () => {
  it("reports the cause and the remedy", async () => {
    const world = await cluster();
    const to = (guestName: string) => ({ guestName });
    await migrate(world, "live", "n2", { mode: "Live" });
    await migrate(world, "nobody", "n2", to("web9"));
    await world.apply([
      {
        kind: "Guest",
        metadata: { name: "free" },
        spec: { resources: { memory: "1Gi" }, service: { unit: "x.service" } },
      },
    ]);
    await world.apply([{ kind: "HAResource", metadata: { name: "free" }, spec: { state: "Ignored" } }]);
    await world.bind("free", "n1");
    await migrate(world, "free", "n2", to("free"));
    await migrate(world, "here", "n1");
    world.membership(["n1", "n2"]);
    await world.pass(15);
    await migrate(world, "away", "n3");
    await world.pass(3);
    assert.match(
      await said(world, "live"),
      /^Failed False LiveUnavailable: .* mode: Relocate, or with onLiveUnavailable/,
    );
    assert.match(await said(world, "nobody"), /^Failed False GuestNotFound: there is no Guest "web9"/);
    assert.match(await said(world, "free"), /^Failed False NotUnderHA: HAResource "free" is Ignored/);
    assert.match(
      await said(world, "away"),
      /^Failed False TargetNotOnline: "n3" takes no guests now: .* clusternode n3/,
    );
    assert.match(await said(world, "here"), /^Succeeded True Arrived: "web" runs on n1/);
    assert.equal(await place(world), "Started n1");
    await migrate(world, "either", "n2", { mode: "Live", onLiveUnavailable: "Relocate" });
    await world.until("the move", async () => (await place(world)) === "Started n2");
  });

  it("that must be live waits for a machine that is starting", async () => {
    const world = new CrmWorld({ server: memoryServer(), namespace: "moves", nodes: ["n1", "n2", "n3"] });
    await world.start();
    world.obeys = false;
    await world.apply([
      { kind: "Guest", metadata: { name: "web" }, spec: { resources: { memory: "1Gi" }, machine: {} } },
      { kind: "HAResource", metadata: { name: "web" }, spec: {} },
    ]);
    await world.bind("web", "n1");
    await world.sees("web", "n1", "Stopped");
    await world.until("the start", async () => (await place(world)) === "Started n1");
    await migrate(world, "live", "n2", { mode: "Live" });
    await world.pass(3);
    assert.match(await said(world, "live"), /^Pending Unknown GuestBusy: "web" is starting/);
    world.obeys = true;
    await world.until("the move", async () => (await world.get(MIGRATIONS, "live")).status?.mode === "Live");
  });
});

it("a stopped guest has not arrived if its newest data are on a lost node", () => {
  const migration = {
    metadata: { name: "m" },
    spec: { guestName: "web", targetNodeName: "n2" },
    status: { state: "Running", sourceNodeName: "n1" },
  };
  const stateWith = (agentReady: string) => {
    const volumes = [{ name: "root", storageName: "tank" }];
    const objects = {
      cluster: {
        spec: { storages: [{ name: "tank", zfs: { pool: "tank" } }] },
      },
      guests: [
        { metadata: { name: "web" }, spec: { volumes }, status: { nodeName: "n2", lastNodeName: "n3", volumes } },
      ],
      nodes: [{ metadata: { name: "n3" }, status: { conditions: [{ type: "AgentReady", status: agentReady }] } }],
      resources: [{ metadata: { name: "web" }, spec: {}, status: {} }],
      inventories: [],
    };
    const state = { guests: { web: { state: "Stopped", node: "n2", command: {} } } };
    return verdictOf(migration, migration, { objects, state, refused: [], wallMs: 0 }).state;
  };
  assert.deepEqual([stateWith("False"), stateWith("True")], ["Failed", "Succeeded"]);
});

it("a Migration fails after three minutes in Recovery, whether or not it has begun", () => {
  const status = { state: "Recovery", lastTransitionTime: new Date(0).toISOString() };
  const objects = {
    guests: [{ metadata: { name: "web" }, spec: {}, status: { nodeName: "n2" } }],
    nodes: [{ metadata: { name: "n2" } }],
    resources: [{ metadata: { name: "web" }, spec: {}, status }],
  };
  const state = { guests: { web: { state: "Recovery", node: "n2", command: {} } } };
  for (const begun of ["Pending", "Running"]) {
    const spec = { guestName: "web", targetNodeName: "n2" };
    const migration = { metadata: { name: "m" }, spec, status: { state: begun } };
    const stateAt = (wallMs) => verdictOf(migration, migration, { objects, state, refused: [], wallMs }).state;
    assert.deepEqual([stateAt(180_000), stateAt(181_000)], [begun, "Failed"]);
  }
});

it("a live Migration fails if its guest without HA does not run on the target", () => {
  const commandResult = { nodeName: "n2", outcome: "WrongData", message: "its storage fails" };
  const objects = { guests: [{ metadata: { name: "web" }, status: { commandResult } }] };
  const reasonFor = (mode) => {
    const migration = { metadata: { name: "m" }, spec: { guestName: "web", targetNodeName: "n2" }, status: { mode } };
    return arrivedWithoutHa(migration, { state: "Stopped", node: "n2", withoutHa: true }, objects).reason;
  };
  // A stopped guest can be relocated to a node on which an earlier start failed.
  assert.deepEqual([reasonFor("Live"), reasonFor("Relocate")], ["StartFailed", "Arrived"]);
});
