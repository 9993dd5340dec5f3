import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import type { Lease } from "./core-types.ts";
import { LeaseHolderObserver } from "./lease-holder-observer.ts";
import { ManualClock } from "./testing/manual-clock.ts";

describe("a Lease held by another candidate", () => {
  let clock: ManualClock;
  let rival: LeaseHolderObserver;
  beforeEach(() => {
    clock = new ManualClock();
    rival = new LeaseHolderObserver(clock, "self", 10_000, 3_000);
  });

  const lease = (revision: number, holder: string, epoch: number): Lease =>
    ({
      metadata: { namespace: "system", name: "leader", resourceVersion: String(revision) },
      spec: { holderIdentity: holder, leaseDurationSeconds: 10, leaseTransitions: epoch, renewTime: `at ${revision}` },
    }) as unknown as Lease;

  async function readEvery(ms: number, forMs: number, seen: Lease): Promise<void> {
    for (let passed = 0; passed < forMs; passed += ms) {
      await clock.advance(ms);
      rival.read(seen);
    }
  }

  it("may be taken after 10 s in which it was seen unchanged all the time", async () => {
    rival.read(lease(6, "a", 1));
    await readEvery(2_000, 10_000, lease(6, "a", 1));
    assert.equal(rival.leftMs(), 0);
  });

  it("the same Lease before and after a gap is not known to be unchanged: another led, and etcd was restored", async () => {
    rival.read(lease(6, "a", 1));
    await clock.advance(10_000);
    rival.read(lease(6, "a", 1));
    assert.equal(rival.leftMs(), 10_000);
    await readEvery(2_000, 10_000, lease(6, "a", 1));
    assert.equal(rival.leftMs(), 0);
  });

  it("is not taken after an etcd restore until the hidden previous leader has noticed", async () => {
    rival.observe(lease(12, "b", 2));
    await clock.advance(1_000);
    rival.read(lease(6, "", 1));
    assert.equal(rival.leftMs(), 10_000);
  });

  it("ignores late watch events", async () => {
    rival.read(lease(6, "a", 1));
    await clock.advance(2_000);
    rival.observe(lease(5, "b", 1));
    assert.equal(rival.lease?.metadata.resourceVersion, "6");
    assert.equal(rival.observedAgeMs(), 2_000);
  });
});
