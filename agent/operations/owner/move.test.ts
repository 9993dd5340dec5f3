import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { pino } from "pino";
import { API_VERSION, type Guest } from "../../../crds/index.ts";
import { withDefaults } from "../../../crds/testing/validate.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import type { GuestProcess } from "../../guests/drivers/driver.ts";
import type { Guests } from "../../guests/drivers/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { OwnerWithFakeDisks } from "./testing/owner.ts";

let calls: string[];
let fails: QuorateError | undefined;
let bound: string;
let takenBack: AbortController;
let sent: () => void;

beforeEach(() => {
  sent = () => undefined;
  takenBack = new AbortController();
  calls = [];
  fails = undefined;
  bound = "n1";
});

function guest(kind: "machine" | "service", volumes: string[]): Guest {
  const spec = {
    resources: { cpu: 1, memory: "96Mi" },
    volumes: volumes.map((name) => ({ name, storageName: "tank", size: "64Mi" })),
    ...(kind === "machine" ? { machine: { driver: "QEMU" } } : { service: { unit: "x.service" } }),
  };
  return {
    apiVersion: API_VERSION,
    kind: "Guest",
    metadata: { name: "web1", namespace: "lab", uid: "u1" },
    ...(withDefaults("Guest", { spec }) as Pick<Guest, "spec">),
    status: { vmid: 100, lastNodeName: "n1", volumes: volumes.map((name) => ({ name })) },
  };
}

async function move(object: Guest, waited = () => {}): Promise<void> {
  const clock = new ManualClock();
  using host = new FakeHost();
  const owner: OwnerWithFakeDisks = new OwnerWithFakeDisks({
    clock,
    log: pino({ level: "silent" }),
    host,
    node: "n1",
    namespace: "lab",
    drivers: {
      stop: async () => void calls.push("stop"),
      canPause: ({ driver }: GuestProcess) => driver === "QEMU",
    } as unknown as Guests,
    guest: () => ({ ...object, status: { ...object.status, nodeName: bound } }),
    abortReceives: async () => undefined,
    finalSync: async () => undefined,
    sendVolumes: async (_, target) => {
      const isFinal = owner.locks.isHeld("web1", "MigrationCutover");
      assert.equal(owner.locks.whyBusy("web1", { operation: "Mirror" }) !== undefined, isFinal);
      calls.push(`${isFinal ? "final sync" : "send"} to ${target}`);
      if (fails !== undefined) throw fails;
      sent();
    },
    permit: () => assert.fail("nothing starts here"),
  });
  const storage = { shared: false, deactivate: async () => void calls.push("deactivate") };
  owner.storages.played = () => storage;
  const run = owner.locks.tryAcquire("web1", { operation: "Replication", target: "n2" });
  const moved = owner.move("web1", "n2", "restart", takenBack.signal);
  moved.catch(() => {});
  await clock.advance(500);
  assert.deepEqual(calls, [], "it waits for the run to its target");
  waited();
  run?.release();
  await moved.finally(() => assert.deepEqual(owner.locks.guests(), []));
}

describe("a guest that moves", () => {
  it("is stopped only after replication runs have ended and its data are sent, and then gets a final sync", async () => {
    await move(guest("machine", ["root"]));
    assert.deepEqual(calls, ["send to n2", "stop", "final sync to n2", "deactivate"]);
  });

  it("leaves a standby's newest copy inactive, and fails if the site's role is unknown", async () => {
    using host = new FakeHost();
    const object = guest("machine", ["root"]);
    const moveAt = (isStandby) => {
      const owner = new OwnerWithFakeDisks({
        ...{ clock: new ManualClock(), host, node: "n1", namespace: "lab", drivers: { stop: async () => {} } },
        guest: () => ({
          ...object,
          status: { ...object.status, nodeName: "n1", lastNodeName: "n3", run: { number: 2 } },
        }),
        mirrors: { isStandby: () => isStandby },
        inventory: { dataOf: async () => ({ is: "Newest" }) },
        abortReceives: () => assert.fail("the copy is activated"),
      });
      owner.storages.played = () => ({ shared: false });
      return owner.move("web1", "n2", "restart", takenBack.signal);
    };
    await moveAt(true);
    await assert.rejects(moveAt(undefined), { reason: "MirrorMissing" });
    await assert.rejects(moveAt(false), /the copy is activated/);
  });

  it("is not stopped if the transfer fails", async () => {
    fails = new QuorateError({ class: "user", reason: "TargetModified" }, "n2 has an old disk");
    await assert.rejects(move(guest("machine", ["root"])), { reason: "TargetModified" });
    assert.deepEqual(calls, ["send to n2"]);
  });

  it("is not stopped if the move is cancelled, even after the transfer", async () => {
    sent = () => takenBack.abort();
    await assert.rejects(move(guest("machine", ["root"])), { name: "AbortError" });
    assert.deepEqual(calls, ["send to n2"]);
  });

  it("is stopped before the transfer if it is a service with several volumes", async () => {
    await move(guest("service", ["root", "data"]));
    assert.deepEqual(calls.slice(0, 2), ["stop", "final sync to n2"]);
    calls = [];
    await move(guest("service", ["root"]));
    assert.deepEqual(calls.slice(0, 2), ["send to n2", "stop"]);
  });

  it("goes without a volume that has no disk yet, and without one whose newest data are elsewhere", async () => {
    const object = guest("service", ["root", "new", "old"]);
    object.status = { ...object.status, volumes: [{ name: "root" }, { name: "old", lastNodeName: "n3" }] };
    await move(object);
    assert.deepEqual(calls, ["send to n2", "stop", "final sync to n2", "deactivate"]);
  });

  it("is not stopped here when it was bound elsewhere meanwhile", async () => {
    const rebind = () => {
      bound = "n3";
    };
    await assert.rejects(move(guest("machine", ["root"]), rebind), { reason: "WrongNode" });
    assert.deepEqual(calls, []);
  });
});
