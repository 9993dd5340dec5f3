import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { Reply } from "./protocol.ts";
import { CONFIG, World } from "./testing/world.ts";

function refused(reply: Reply, reason: string, message?: RegExp): void {
  assert.ok(!reply.ok, `expected a refusal with ${reason}`);
  assert.equal(reply.reason, reason);
  if (message !== undefined) assert.match(reply.message, message);
}

async function statusOf(world: World) {
  const reply = await world.ask("status");
  assert.ok(reply.ok && "armed" in reply);
  return reply;
}

const ARMED = { armed: true, expiring: false, since: "2026-01-01T00:00:00Z" };
const no = { quorate: false, ringId: "3.2", takesMs: 20 };
const yes = { quorate: true, ringId: "1.1", takesMs: 20 };

describe("petting", () => {
  test("a keeper that is not armed touches nothing, quorate or not", async () => {
    const world = new World();
    await world.tick(5);
    world.corosync = no;
    await world.tick(5);
    assert.deepEqual(world.device.pings, []);
  });

  test("pets once for each proof", async () => {
    const world = await new World().armed();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), ["pet", "pet", "pet"]);
  });

  test("stops without quorum, and resumes when quorum returns", async () => {
    const world = await new World().armed();
    world.corosync = no;
    assert.deepEqual(await world.pingsOf(() => world.tick(5)), []);
    assert.match((await statusOf(world)).error ?? "", /not petting: .*without quorum/);
    world.corosync = { ...yes, ringId: "1.3" };
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"]);
    assert.equal((await statusOf(world)).error, undefined);
  });

  test("corosync's quorum is not a proof when no peer answers its pings", async () => {
    const world = await new World().armed();
    world.corosync = { ...yes, inTouch: false };
    assert.deepEqual(await world.pingsOf(() => world.tick(5)), []);
    const { error, quorate } = await statusOf(world);
    assert.match(error ?? "", /not petting: .*too few members answer its pings/);
    assert.equal(quorate, false);
    world.corosync = { ...yes, inTouch: true };
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"]);
  });

  test("stops when corosync does not answer", async () => {
    const world = await new World().armed();
    world.corosync = "silent";
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
  });

  test("an answer to a query older than the maximum proof age is no proof", async () => {
    for (const [takesMs, pings] of [
      [CONFIG.proofMaxAgeMilliseconds - 10, ["pet"]],
      // The clock's step counts as age.
      [CONFIG.proofMaxAgeMilliseconds - 9, []],
    ] as const) {
      const world = await new World().armed();
      world.corosync = { ...yes, takesMs };
      assert.deepEqual(await world.pingsOf(() => world.tick()), pings, `${takesMs} ms`);
    }
  });

  test("distrusts the old ring after corosync was silent beyond its token timeout", async () => {
    const world = await new World().armed();
    await world.tick();
    world.nowMs += 3500;
    assert.deepEqual(await world.pingsOf(() => world.tick(2)), [], "it may not know yet that it is out");
    world.corosync = { ...yes, ringId: "1.5" };
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"], "it took part in a new membership");
  });

  test("reports and retries a failed write", async () => {
    const world = await new World().armed();
    world.device.petFails = Object.assign(new Error("EIO: i/o error"), { code: "EIO" });
    await world.tick(2);
    assert.match((await statusOf(world)).error ?? "", /host resets.*EIO/);
    world.device.petFails = undefined;
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"]);
  });

  test("a device that is gone is opened again when it is back", async () => {
    const world = await new World().armed();
    world.device.petFails = Object.assign(new Error("ENODEV"), { code: "ENODEV" });
    world.device.openFails = Object.assign(new Error("ENOENT: no such file"), { code: "ENOENT" });
    await world.tick(2);
    assert.match((await statusOf(world)).error ?? "", /ENOENT/);
    assert.equal((await statusOf(world)).armed, true);
    refused(await world.ask("arm"), "WatchdogUnavailable");
    world.device.petFails = undefined;
    world.device.openFails = undefined;
    await world.tick();
    const status = await statusOf(world);
    assert.equal(status.error, undefined);
    assert.equal(status.timeoutSeconds, 10);
  });

  test("does not resume on a host that outlived its reset deadline", async () => {
    const world = await new World().armed();
    await world.tick();
    // Suspended: the watchdog stood still, corosync wakes up and rejoins.
    world.nowMs += 60_000;
    world.corosync = { ...yes, ringId: "1.9" };
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
    assert.equal(world.disk?.expiring, true);
    assert.match((await statusOf(world)).error ?? "", /suspended/);
    world.killKeeper();
    world.startKeeper();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
    assert.equal((await statusOf(world)).outlived, true, "forgotten by the next keeper");
    world.reset();
    assert.equal((await statusOf(world)).outlived, undefined);
  });
});

describe("arm", () => {
  test("opens the device, verifies the timeout, pets, saves the state and reports it", async () => {
    const world = new World();
    await world.tick();
    const reply = await world.ask("arm");
    assert.ok(reply.ok && "armed" in reply);
    assert.deepEqual(
      [reply.armed, reply.timeoutSeconds, reply.identity, reply.held, reply.quorate],
      [true, 10, "Fake Watchdog", true, true],
    );
    assert.deepEqual(
      world.device.pings.map(({ by }) => by),
      ["open", "setTimeout", "pet"],
    );
    assert.deepEqual([world.disk?.armed, world.disk?.bootId], [true, "boot-1"]);
  });

  test("is idempotent", async () => {
    const world = await new World().armed();
    assert.deepEqual(await world.pingsOf(() => world.ask("arm")), []);
  });

  test("is refused without a fresh proof of quorum, and the device is not touched", async () => {
    const world = new World();
    refused(await world.ask("arm"), "NoQuorumProof");
    world.corosync = no;
    await world.tick();
    refused(await world.ask("arm"), "NoQuorumProof", /without quorum/);
    world.corosync = yes;
    await world.tick();
    world.nowMs += 2000;
    refused(await world.ask("arm"), "NoQuorumProof");
    await world.tick();
    world.corosync = no;
    await world.tick();
    refused(await world.ask("arm"), "NoQuorumProof");
    assert.deepEqual(world.device.pings, []);
    assert.equal(world.disk, undefined);
  });

  for (const [what, reason, spoil] of [
    ["a longer time-out than asked for", "WatchdogTimeoutMismatch", (w: World) => (w.device.granted = () => 30)],
    [
      "odd seconds that its driver counts up",
      "WatchdogTimeoutMismatch",
      (w: World) => {
        w.device.supports.identity = "IB700 WDT";
        w.device.granted = () => 9;
        w.startKeeper({ ...CONFIG, timeoutSeconds: 9 });
      },
    ],
    ["a time-out that cannot be read", "WatchdogTimeoutUnknown", (w: World) => (w.device.granted = () => undefined)],
    ["a time-out too short for a healthy host", "WatchdogTimeoutTooShort", (w: World) => (w.device.granted = () => 2)],
    ["a pretimeout that stays", "WatchdogTimeoutTooShort", (w: World) => (w.device.supports.pretimeoutSeconds = 9)],
    ["a driver that takes no action", "WatchdogDoesNotReset", (w: World) => (w.device.supports.resets = false)],
    [
      "a driver that disarms when the keeper dies",
      "WatchdogStopsOnClose",
      (w: World) => (w.device.supports.magicClose = false),
    ],
    [
      "a driver of which that is not known",
      "WatchdogStopsOnClose",
      (w: World) => (w.device.supports.magicClose = undefined),
    ],
  ] as const) {
    test(`is refused for ${what}, and the device is closed again`, async () => {
      const world = new World();
      spoil(world);
      await world.tick();
      refused(await world.ask("arm"), reason);
      assert.equal(world.device.isActive, false);
      assert.equal(world.disk?.armed, false);
      assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
    });
  }

  test("is refused when the device is not there, or its state cannot be written", async () => {
    const world = new World();
    await world.tick();
    world.device.openFails = Object.assign(new Error("ENOENT: no such file"), { code: "ENOENT" });
    refused(await world.ask("arm"), "WatchdogUnavailable", /ENOENT/);
    world.device.openFails = undefined;
    world.diskFails = "write";
    refused(await world.ask("arm"), "StateNotWritten");
    assert.deepEqual(world.device.pings, []);
  });

  test("is refused when nobody would hold the device for a dead keeper", async () => {
    const world = new World();
    world.systemd = "absent";
    world.startKeeper();
    await world.tick();
    refused(await world.ask("arm"), "NoDescriptorStore");
    world.startKeeper({ descriptorStore: "None" });
    await world.tick();
    assert.equal((await world.ask("arm")).ok, true);
  });

  test("keeps petting if it fails and cannot close the device", async () => {
    const world = new World();
    world.device.granted = () => 30;
    world.device.closeFails = "error";
    await world.tick();
    refused(await world.ask("arm"), "WatchdogNotClosed");
    assert.equal((await statusOf(world)).armed, true);
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"]);
  });
});

test("a device that another program holds is armed as soon as it is free", async () => {
  const world = new World();
  await world.tick();
  world.device.openFails = Object.assign(new Error("EBUSY: resource busy or locked"), { code: "EBUSY" });
  refused(await world.ask("arm"), "WatchdogUnavailable", /EBUSY/);
  assert.equal((await statusOf(world)).armed, false);
  world.device.openFails = undefined;
  assert.equal((await world.ask("arm")).ok, true);
});

describe("a disk whose write outlasts a proof of quorum", () => {
  test("arming succeeds with a later proof, and other commands are refused meanwhile", async () => {
    const world = new World();
    world.duringWrite = async () => {
      await world.tick(10);
      for (const op of ["arm", "disarm", "override"]) refused(await world.ask(op), "Busy");
      refused(await world.ask("expire"), "NotArmed");
      const { armed, timeoutSeconds } = await statusOf(world);
      assert.deepEqual([armed, timeoutSeconds, world.device.pings], [true, undefined, []]);
    };
    await world.armed();
    assert.deepEqual([world.device.isActive, world.disk?.armed], [true, true]);
  });

  test("a disarming that waits for it pets, but reports no timeout to rely on", async () => {
    const world = await new World().armed();
    world.duringWrite = async () => {
      assert.deepEqual(await world.pingsOf(() => world.tick(2)), ["pet", "pet"]);
      assert.equal((await statusOf(world)).timeoutSeconds, undefined);
    };
    assert.equal((await world.ask("disarm")).ok, true);
  });

  test("an order to expire overrules a disarming that waits for it", async () => {
    const world = await new World().armed();
    let expired: Promise<Reply>;
    world.duringWrite = () => {
      expired = world.ask("expire");
    };
    refused(await world.ask("disarm"), "ExpireOrdered");
    assert.deepEqual([(await expired).ok, world.device.isActive, world.disk?.expiring], [true, true, true]);
  });

  test("an order to expire survives a keeper that ends before the write", async () => {
    const world = await new World().armed();
    world.duringWrite = () => new Promise(() => {});
    void world.ask("expire");
    world.killKeeper();
    world.startKeeper();
    assert.deepEqual([await world.pingsOf(() => world.tick(3)), world.disk?.expiring], [[], false]);
  });

  test("arming is withdrawn if quorum is lost meanwhile, which is no fault of the device", async () => {
    const world = new World();
    world.duringWrite = () => {
      world.corosync = { quorate: false, ringId: "1.2", takesMs: 20 };
      return world.tick();
    };
    await world.tick();
    refused(await world.ask("arm"), "NoQuorumProof");
    assert.deepEqual([world.device.pings, world.disk?.armed, (await statusOf(world)).armed], [[], false, false]);
  });
});

describe("disarm", () => {
  test("closes with the magic character, verifies the close, then clears the state", async () => {
    const world = await new World().armed();
    const reply = await world.ask("disarm");
    assert.ok(reply.ok && "armed" in reply && !reply.armed && !reply.held);
    assert.equal(world.device.isActive, false);
    assert.equal(world.disk?.armed, false);
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
  });

  test("is not undone by an answer of corosync that comes while it closes: the open device would reset the host", async () => {
    for (let turns = 0; turns < 12; turns += 1) {
      const world = await new World().armed();
      const disarmed = world.ask("disarm");
      for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
      await Promise.all([world.tick(), disarmed]);
      assert.equal(world.device.isActive, false, `after ${turns} turns`);
    }
  });

  test("succeeds when nothing is armed", async () => {
    assert.equal((await new World().ask("disarm")).ok, true);
  });

  test("fails if the device stays active, and petting continues", async () => {
    const world = await new World().armed();
    for (const fault of ["error", "stays active"] as const) {
      world.device.closeFails = fault;
      refused(await world.ask("disarm"), "WatchdogNotClosed");
      assert.equal(world.disk?.armed, true);
      assert.equal((await world.pingsOf(() => world.tick())).at(-1), "pet");
    }
  });

  test("is refused for a nowayout device", async () => {
    const world = await new World().armed();
    world.device.supports.nowayout = true;
    refused(await world.ask("disarm"), "WatchdogNoWayOut");
    assert.equal(world.device.isActive, true);
  });

  test("stays armed if the magic character cannot be written", async () => {
    const world = await new World().armed();
    world.diskFails = "write";
    refused(await world.ask("disarm"), "StateNotWritten");
    assert.equal((await statusOf(world)).armed, true);
    assert.equal(world.device.isActive, true, "said to be armed, and closed");
  });

  test("reports the true state if saving fails after the close, and saves it on a retry", async () => {
    const world = await new World().armed();
    world.writesLeft = 1;
    refused(await world.ask("disarm"), "StateNotWritten");
    assert.equal(world.device.isActive, false);
    assert.equal((await statusOf(world)).armed, false);
    const pings = world.device.pings.length;
    refused(await world.ask("disarm"), "StateNotWritten");
    world.writesLeft = Number.POSITIVE_INFINITY;
    assert.equal((await world.ask("disarm")).ok, true);
    assert.equal(world.disk?.armed, false);
    assert.equal(world.device.pings.length, pings, "opened anew, which starts it");
  });

  test("works after a restart, before this keeper has petted", async () => {
    const world = await new World().armed();
    world.corosync = no;
    world.killKeeper();
    world.startKeeper();
    await world.tick();
    assert.equal((await world.ask("disarm")).ok, true);
    assert.equal(world.device.isActive, false);
  });
});

describe("expire", () => {
  test("stops petting permanently, whatever corosync reports", async () => {
    const world = await new World().armed();
    assert.equal((await world.ask("expire")).ok, true);
    assert.equal(world.disk?.expiring, true);
    assert.deepEqual(await world.pingsOf(() => world.tick(5)), []);
    assert.equal(world.device.isActive, true);
  });

  test("survives the keeper; arm and disarm are refused; only a reset ends it", async () => {
    const world = await new World().armed();
    await world.ask("expire");
    const pings = await world.pingsOf(async () => {
      world.killKeeper();
      world.startKeeper();
      await world.tick(5);
      refused(await world.ask("arm"), "ExpireOrdered");
      refused(await world.ask("disarm"), "ExpireOrdered");
    });
    assert.deepEqual(pings, []);
    assert.equal((await statusOf(world)).expiring, true);
    world.reset();
    assert.equal((await statusOf(world)).expiring, false);
    await world.armed();
  });

  test("is refused when nothing is armed: nothing would reset the host", async () => {
    refused(await new World().ask("expire"), "NotArmed");
  });

  test("stops the petting even when it cannot be written", async () => {
    const world = await new World().armed();
    world.diskFails = "write";
    refused(await world.ask("expire"), "StateNotWritten");
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
  });
});

describe("a starting keeper", () => {
  test("resumes an armed state, with no pet on exit or start until it has its own proof", async () => {
    const world = await new World().armed();
    await world.tick();
    const pings = await world.pingsOf(() => {
      world.killKeeper();
      world.startKeeper();
    });
    assert.deepEqual(pings, []);
    const status = await statusOf(world);
    assert.deepEqual([status.armed, status.held], [true, true]);
    assert.deepEqual(await world.pingsOf(() => world.tick(2)), ["setTimeout", "pet", "pet"]);
  });

  test("does not touch an armed device without quorum", async () => {
    const world = await new World().armed();
    world.corosync = no;
    const pings = await world.pingsOf(async () => {
      for (let i = 0; i < 5; i++) {
        world.killKeeper();
        world.startKeeper();
        await world.tick();
      }
    });
    assert.deepEqual(pings, []);
  });

  test("knows how long no keeper ran, and distrusts corosync's old ring", async () => {
    const world = await new World().armed();
    await world.tick();
    world.killKeeper();
    world.nowMs += 4000;
    world.startKeeper();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
    assert.match((await statusOf(world)).error ?? "", /not believed yet/);
    assert.deepEqual(
      await world.pingsOf(() => world.tick(8)).then((pings) => pings.at(-1)),
      "pet",
      "it went on answering",
    );
  });

  test("distrusts corosync if the length of that gap is unknown", async () => {
    const world = await new World().armed();
    world.killKeeper();
    world.record = undefined;
    world.startKeeper();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
  });

  test("is not armed after a host reset", async () => {
    const world = await new World().armed();
    world.reset();
    assert.equal((await statusOf(world)).armed, false);
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
  });

  test("completes a close that was interrupted after the magic character", async () => {
    const world = await new World().armed();
    assert.ok(world.disk !== undefined);
    world.disk = { ...world.disk, armed: false };
    world.killKeeper();
    world.startKeeper();
    const status = await statusOf(world);
    assert.deepEqual([status.armed, status.held], [false, false]);
  });

  test("stays armed if its state file was removed, and pets with its own proof", async () => {
    const world = await new World().armed();
    await world.tick(4);
    world.disk = undefined;
    world.killKeeper();
    world.startKeeper();
    assert.ok(world.device.isActive);
    assert.deepEqual(await world.pingsOf(() => world.tick(2)), ["setTimeout", "pet", "pet"]);
    assert.deepEqual([(await statusOf(world)).armed, world.disk], [true, { ...ARMED, bootId: "boot-1" }]);
    assert.equal((await world.ask("disarm")).ok, true);
    assert.equal(world.device.isActive, false);
  });

  test("stays armed without its state file while a failed, closed device still counts down", async () => {
    const world = await new World().armed();
    world.device.petFails = Object.assign(new Error("ENODEV"), { code: "ENODEV" });
    await world.tick();
    world.disk = undefined;
    world.killKeeper();
    world.startKeeper();
    assert.equal((await statusOf(world)).armed, true);
    world.device.petFails = undefined;
    assert.equal((await world.ask("disarm")).ok, true);
    assert.equal(world.device.isActive, false);
  });

  test("is armed if systemd holds the device, even with the state of an earlier boot", async () => {
    const world = await new World().armed();
    world.disk = { ...ARMED, armed: false, bootId: "an earlier one" };
    world.killKeeper();
    world.startKeeper();
    assert.deepEqual([(await statusOf(world)).armed, world.disk.bootId], [true, "boot-1"]);
  });

  test("does not pet after an expire request, even if the state is missing or unreadable", async () => {
    for (const spoil of [(world: World) => (world.disk = undefined), (world: World) => (world.diskFails = "read")]) {
      const world = await new World().armed();
      await world.ask("expire");
      spoil(world);
      world.killKeeper();
      world.startKeeper();
      assert.deepEqual(await world.pingsOf(() => world.tick(5)), []);
      const status = await statusOf(world);
      assert.deepEqual([status.armed, status.expiring], [true, true]);
    }
  });

  test("is armed if its state is unreadable, and pets if an expire request is ruled out", async () => {
    const world = await new World().armed();
    world.killKeeper();
    world.diskFails = "read";
    world.startKeeper();
    assert.equal((await statusOf(world)).armed, true);
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["setTimeout", "pet"]);
  });

  test("reports that it does not trust corosync yet", async () => {
    const world = await new World().armed();
    world.killKeeper();
    world.nowMs += 4000;
    world.startKeeper();
    await world.tick();
    assert.equal((await statusOf(world)).settling, true);
    await world.tick(9);
    assert.equal((await statusOf(world)).settling, undefined);
  });

  test("does not arm, pet, disarm or expire with an unreadable state and no other evidence", async () => {
    const world = await new World().armed();
    world.killKeeper();
    world.diskFails = "read";
    world.record = undefined;
    world.startKeeper();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
    for (const operation of ["arm", "disarm", "expire"] as const)
      refused(await world.ask(operation), "StateUnreadable", /remove the file/);
    const status = await statusOf(world);
    assert.match(status.error ?? "", /cannot be read/);
    assert.equal(status.armed, true, "the device still counts, and nothing may rest on that it does not");
  });
});

describe("a host without quorum whose Lease is renewed", () => {
  const byLease = () => new World({ leaseMaxAgeMilliseconds: 4000 }).armed();

  test("is petted while the last renewal was sent at most F_L ago, however late the keeper is notified", async () => {
    const world = await byLease();
    world.corosync = no;
    await world.renew(1000);
    assert.deepEqual(await world.pingsOf(() => world.tick(5)), ["pet", "pet", "pet", "pet", "pet"]);
    const { error, quorate, livesByLease } = await statusOf(world);
    assert.match(error ?? "", /petting only because the node's Lease is renewed: .*without quorum/);
    assert.deepEqual([quorate, livesByLease], [false, true]);
    world.nowMs += 500;
    assert.deepEqual(await world.pingsOf(() => world.tick(5)), [], "the renewal is too old");
    await world.renew(4000);
    assert.deepEqual(await world.pingsOf(() => world.tick()), [], "the word came too late");
  });

  test("continues when quorum is back after a long time, and when its keeper was restarted meanwhile", async () => {
    for (const restarts of [false, true]) {
      const world = await byLease();
      world.corosync = no;
      for (let i = 0; i < 60; i += 1) {
        await world.renew();
        await world.tick(2);
      }
      if (restarts) {
        world.killKeeper();
        world.startKeeper();
      }
      world.corosync = { ...yes, ringId: "1.9" };
      const pings = await world.pingsOf(() => world.tick(2));
      assert.deepEqual(pings.slice(-2), ["pet", "pet"]);
      assert.equal((await statusOf(world)).outlived, undefined);
    }
  });

  test("is not petted after it lacked both quorum and renewals beyond its reset deadline", async () => {
    const world = await byLease();
    world.corosync = no;
    await world.renew();
    await world.tick();
    world.nowMs += 10_000 + 4_000 + 1_100;
    await world.renew();
    assert.deepEqual(await world.pingsOf(() => world.tick(2)), []);
    assert.equal((await statusOf(world)).outlived, true);
  });

  test("is not armed, and not petted after expire", async () => {
    const world = new World({ leaseMaxAgeMilliseconds: 4000 });
    world.corosync = no;
    await world.renew();
    await world.tick();
    refused(await world.ask("arm"), "NoQuorumProof");
    world.corosync = yes;
    await world.armed();
    await world.ask("expire");
    await world.renew();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
  });

  test("needs quorum where that is not configured, and the times must be of the keeper's own clock", async () => {
    const world = await new World().armed();
    world.corosync = no;
    await world.renew();
    assert.deepEqual(await world.pingsOf(() => world.tick(3)), []);
    refused(await world.ask("renewed", world.nowMs + 1), "NotMyClock");
    refused(await world.ask("renewed"), "NotMyClock");
  });
});

describe("a quorum override", () => {
  /** Quorate with one of three votes, for ten more seconds. */
  async function overridden(): Promise<World> {
    const world = await new World().armed();
    world.corosync = { ...yes, votes: 1 };
    const override = { expirationTime: "2026-01-01T00:00:10Z", endsAtMs: world.nowMs + 10_000, neededVotes: 2 };
    await world.keeper.handle({ op: "override", override });
    assert.equal((await world.pingsOf(() => world.tick(20))).length, 20);
    return world;
  }

  test("proves nothing after it has expired, also to the next keeper", async () => {
    const world = await overridden();
    assert.deepEqual(await world.pingsOf(() => world.tick(2)), []);
    assert.match((await statusOf(world)).error ?? "", /override, which expired at 2026-01-01T00:00:10Z/);
    refused(await world.ask("arm"), "NoQuorumProof");
    world.killKeeper();
    world.startKeeper();
    assert.deepEqual(await world.pingsOf(() => world.tick(2)), []);
  });

  test("that has expired does not touch a real majority", async () => {
    const world = await overridden();
    world.corosync = { ...yes, votes: 2 };
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"]);
  });

  test("is forgotten on request, so that the cluster may shrink", async () => {
    const world = await overridden();
    await world.ask("override");
    assert.deepEqual(await world.pingsOf(() => world.tick()), ["pet"]);
    assert.equal((await statusOf(world)).overrideExpirationTime, undefined);
  });
});
