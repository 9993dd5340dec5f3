/** An etcd restore with reboots and silent agents (agent/ledger/ledger.pml), checked by spin. Each rule is needed. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../agent/ledger/ledger.pml");

const HOSTS_BY_DEFECT = { NO_COUNT: 3, NO_MAJORITY: 2, NO_CLAIMS: 2, STAYS_SURE: 2, IGNORES_GAP: 3, NO_WITNESSES: 2 };

describe("an etcd restore, model-checked", () => {
  for (const hosts of LONG ? [2, 3] : [2])
    it(`is safe with ${hosts} hosts`, async () => assert.match(await search(model, `-DN=${hosts}`), /errors: 0\n/));

  if (LONG)
    it("runs a guest without volumes once", async () =>
      assert.match(await search(model, "-DN=2", "-DDISKLESS"), /errors: 0\n/));

  if (LONG)
    it("runs a guest once whose watchdog was closed, unless a timeout or an old report settles the restore", async () => {
      const disarm = (...flags) => search(model, "-DN=3", "-DDISKLESS", "-DDISARM", ...flags);
      assert.match(await disarm(), /errors: 0\n/);
      for (const defect of ["-DTRUSTS_TIME", "-DOLD_REPORTS"]) assert.match(await disarm(defect), /assertion violated/);
    });

  if (LONG)
    it("executes no revived request, and each part of the barrier is needed", async () => {
      const request = (...flags) => search(model, "-DREQUEST", ...flags);
      for (const hosts of [2, 3]) assert.match(await request(`-DN=${hosts}`), /errors: 0\n/);
      for (const defect of ["NO_RECHECK", "NO_SWITCH", "NO_WITHDRAWAL", "STALE_READ", "TRUSTS_RING"])
        assert.match(await request("-DN=2", `-D${defect}`), /assertion violated/);
    });

  for (const [defect, hosts] of LONG ? Object.entries(HOSTS_BY_DEFECT) : [])
    it(`is unsafe with ${defect}`, async () =>
      assert.match(await search(model, `-DN=${hosts}`, `-D${defect}`), /assertion violated/));
});

if (LONG)
  it("a join that a restore has erased is detected, and each rule is needed", async () => {
    const join = resolve(import.meta.dirname, "../../controllers/ha/step/erased-join.pml");
    assert.match(await search(join), /errors: 0\n/);
    for (const defect of ["NO_VERSIONS", "NO_RECORD", "NO_REPORT"])
      assert.match(await search(join, `-D${defect}`), /assertion violated/);
  });

if (LONG)
  it("links that change without quorum allow no second quorum, and each rule is needed", async () => {
    const reconnect = resolve(import.meta.dirname, "../../controllers/membership/reconnect.pml");
    assert.match(await search(reconnect), /errors: 0\n/);
    for (const defect of ["NO_SAME_VOTES", "NO_HALF", "NO_LINKS"])
      assert.match(await search(reconnect, `-D${defect}`), /assertion violated/);
  });
