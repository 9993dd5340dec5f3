import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { ClusterNodeStatus } from "../../../crds/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { ResetWatch } from "./reset-watch.ts";

const STATE_PATH = "/var/lib/quorate/keeper-state.json";
const state = (more: object = {}) =>
  JSON.stringify({ armed: true, expiring: false, since: "2026-12-01T00:00:00Z", bootId: "b1", ...more });
const known = (bootId: string): ClusterNodeStatus => ({ agent: { bootId } }) as ClusterNodeStatus;

/** What the agent of boot b2 reports, given the keeper's state file and the node's status. */
async function told(left: string | undefined, before: ClusterNodeStatus | undefined, bootId = "b2") {
  using host = new FakeHost();
  if (left !== undefined) await host.writeFileAtomic(STATE_PATH, left, { mode: 0o600 });
  const watch = new ResetWatch(host);
  await watch.read();
  return watch.resetOf("n1", before, bootId);
}

describe("a host reset is reported", () => {
  test("by the first agent of the new boot, with what the keeper left", async () => {
    assert.match(
      (await told(state(), known("b1"))) ?? "",
      /^host n1 was reset, .* since 2026-12-01T00:00:00Z: it had no/,
    );
    assert.match(
      (await told(state({ expiring: true }), known("b1"))) ?? "",
      /: it was ordered to reset: its lease was/,
    );
  });

  test("not again by an agent that is started later in that boot, or after another boot without a watchdog", async () => {
    assert.equal(await told(state(), known("b2")), undefined);
    assert.equal(await told(state(), known("b2"), "b3"), undefined);
  });

  test("not within the same boot, nor after a clean shutdown", async () => {
    assert.equal(await told(state(), known("b1"), "b1"), undefined);
    assert.equal(await told(state({ armed: false }), known("b1")), undefined);
    assert.equal(await told(undefined, known("b1")), undefined);
  });

  test("not where it is not known: another host's object, a state that cannot be read", async () => {
    assert.equal(await told(state(), undefined), undefined);
    assert.equal(await told(state(), known("b0")), undefined);
    assert.equal(await told("{", known("b1")), undefined);
  });
});
