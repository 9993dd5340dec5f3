/**
 * The protocol of synchronous replication (agent/replication/sync/sync.pml), checked by spin. Each rule is shown to be needed by
 * breaking it.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { LONG } from "../../lib/testing/long.ts";
import { search } from "./spin.ts";

const model = resolve(import.meta.dirname, "../../agent/replication/sync/sync.pml");

const DEFECTS = {
  "the guest continues alone before that is on record": "RECORDS_AFTER_RESUME",
  "a target that returns is connected again": "RECONNECTS",
  "flushes do not reach the target": "SKIPS_FLUSH",
  ...(LONG && {
    "a failover uses a clone only while it is on record": "NEEDS_RECORD",
    "the target learns only from the record that a clone is complete": "LEARNS_BY_READING",
    "any later snapshot replaces a clone": "TRUSTS_ANY_SNAPSHOT",
    "a stamp includes a session that has not ended": "STAMPS_EARLY",
    "InSync is recorded while the difference is copied": "RECORDS_EARLY",
    "the record is written without a compare-and-swap": "NO_COMPARE",
    "an unanswered write of InSync counts as not made": "TRUSTS_JOINING",
    "the record outlasts its run": "IGNORES_RUN",
    "an ordinary run writes to the clone": "RECEIVES_INTO_CLONE",
    "the target starts without reading the record": "TRUSTS_COMMAND",
    "the target confirms a clone after a power loss": "TRUSTS_REBOOTED",
    "the target confirms a clone after a gap in its reads": "TRUSTS_AFTER_GAP",
    "with Pause, a guest starts unpaused": "PAUSE=2",
    "with Pause, a guest leaves a session unpaused": "PAUSE=3",
    "with Pause, a guest resumes before InSync is on record": "PAUSE=4",
  }),
};

describe("synchronous replication, model-checked", () => {
  it("claims no loss only for a copy with every completed write", async () => {
    const verdict = await search(model, `-DSESSIONS=${LONG ? 4 : 2}`);
    assert.match(verdict, /errors: 0\n/);
    assert.ok(Number(/(\d+) states, stored/.exec(verdict)?.[1]) > 1000, verdict);
  });

  it("with Pause, completes no write without the target", async () => {
    assert.match(await search(model, "-DPAUSE=1"), /errors: 0\n/);
  });

  for (const [defect, flag] of Object.entries(DEFECTS))
    it(`fails when ${defect}`, async () => assert.match(await search(model, `-D${flag}`), /assertion violated/));
});
