import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../lib/testing/properties.ts";
import {
  CLOCK_RATE_ERROR,
  checkTimings,
  deriveTimings,
  QDEVICE_SYNC_TIMEOUT_MS,
  QDEVICE_TIMEOUT_MS,
  type Timings,
} from "./timings.ts";

function derived(settings: Parameters<typeof deriveTimings>[0]): Timings {
  const result = deriveTimings(settings);
  if (!result.ok) throw new Error(result.message);
  return result.timings;
}

test("three nodes with default settings recover within 30 s of a cut", () => {
  const timings = derived({ nodes: 3 });
  assert.ok(timings.recoveryBound.milliseconds <= 30_000, timings.recoveryBound.because);
  assert.equal(timings.membershipChange.milliseconds, 6875);
});

test("a token of 1 s and a watchdog of 5 s recover within 15 s", () => {
  assert.ok(
    derived({ nodes: 3, tokenMilliseconds: 1000, watchdogTimeoutSeconds: 5 }).recoveryBound.milliseconds <= 15_000,
  );
});

test("derived timings always satisfy the safety inequalities, including the lease's", async () => {
  const settings = fc.record({
    nodes: fc.integer({ min: 1, max: 50 }),
    watchdogTimeoutSeconds: fc.integer({ min: 5, max: 300 }),
    tokenMilliseconds: fc.integer({ min: 1000, max: 60_000 }),
  });
  await fc.assert(
    fc.property(settings, (given) => {
      const result = deriveTimings(given);
      if (!result.ok) return;
      const { membershipChange: t, quorumProofAge: f, watchdog: w, fenceDelay: m, leaseDuration: l } = result.timings;
      const alive = (t.milliseconds + f.milliseconds + w.milliseconds) * (1 + CLOCK_RATE_ERROR);
      assert.ok(m.milliseconds * (1 - CLOCK_RATE_ERROR) >= alive + 500 - 1e-6, JSON.stringify(given));
      const byLease = (result.timings.leaseAge.milliseconds + w.milliseconds) * (1 + CLOCK_RATE_ERROR);
      assert.ok(l.milliseconds * (1 - CLOCK_RATE_ERROR) >= byLease + 500 - 1e-6);
      assert.equal(checkTimings(result.timings), undefined);
    }),
  );
});

test("unsafe settings are refused with a reason, never clamped", () => {
  const refusals = [
    [{ nodes: 3, watchdogTimeoutSeconds: 4 }, "WatchdogOutOfRange"],
    [{ nodes: 3, tokenMilliseconds: 999 }, "TokenOutOfRange"],
    [{ nodes: 0 }, "InvalidNodeCount"],
    [{ nodes: 3, leaseRenewalMilliseconds: 10_000 }, "RenewalOutOfRange"],
    [{ nodes: 3, watchdogGranularityMilliseconds: 20_000 }, "WatchdogTooCoarse"],
  ] as const;
  for (const [settings, reason] of refusals) {
    const result = deriveTimings(settings);
    assert.equal(result.ok ? "accepted" : result.reason, reason, JSON.stringify(settings));
  }
});

test("a fence delay shorter than a host may live is refused", () => {
  const timings = derived({ nodes: 3 });
  const shorter = {
    ...timings,
    fenceDelay: { ...timings.fenceDelay, milliseconds: timings.fenceDelay.milliseconds - 1 },
  };
  const refused = checkTimings(shorter);
  assert.equal(refused?.reason, "FenceDelayTooShort");
});

test("a QDevice's time-out is part of the time in which a cut-off host may believe in its quorum", () => {
  const without = derived({ nodes: 2 }).membershipChange.milliseconds;
  const withDevice = derived({ nodes: 2, qdevice: true });
  assert.equal(withDevice.membershipChange.milliseconds, without + QDEVICE_SYNC_TIMEOUT_MS);
  // The device's own sign of life may fail later only where corosync has waited longer for its vote.
  const quickest = derived({ nodes: 2, tokenMilliseconds: 1000, qdevice: true });
  assert.ok(quickest.membershipChange.milliseconds >= 1.6 * QDEVICE_TIMEOUT_MS);
});

test("a corosync that still runs slower than the settings ask for counts until it is gone, and one that is faster does not", () => {
  const asked = derived({ nodes: 3, tokenMilliseconds: 1000 });
  const slow = derived({ nodes: 3, tokenMilliseconds: 10_000 }).membershipChange.milliseconds;
  const waits = derived({ nodes: 3, tokenMilliseconds: 1000, slowestCorosyncMilliseconds: slow });
  assert.equal(waits.membershipChange.milliseconds, slow);
  assert.match(waits.membershipChange.because, /a host may still run a slower configuration, with 22275 ms/);
  assert.equal(checkTimings(waits), undefined);
  const faster = derived({ nodes: 3, tokenMilliseconds: 1000, slowestCorosyncMilliseconds: 2000 });
  assert.deepEqual(faster, asked);
});

test("a watchdog of a virtual machine counts longer seconds, which matters for long time-outs", () => {
  for (const watchdogTimeoutSeconds of [10, 60, 300]) {
    const { watchdog } = derived({ nodes: 3, watchdogTimeoutSeconds });
    // 1024 ticks of 2^15 / 33 MHz each.
    assert.ok(
      watchdog.milliseconds >= (watchdogTimeoutSeconds * 1024 * 2 ** 15) / 33_000,
      `${watchdogTimeoutSeconds} s`,
    );
  }
});
