import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock as clock } from "../../../lib/clock.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { GuestLocks, PATHS } from "../../runtime/index.ts";
import { MoveReports } from "./reports.ts";
import { VolumeMoves } from "./volume-moves.ts";

test("a damaged journal holds only its guest, until the file is removed", async () => {
  using host = new FakeHost();
  const file = `${PATHS.volumeMoves}/ns.web1.json`;
  await host.writeFileAtomic(file, "{", { mode: 0o600 });
  const locks = new GuestLocks(clock);
  const caches = { guest: (name) => ({ metadata: { name }, status: { nodeName: "n1" } }) };
  const moveReports = new MoveReports(clock);
  const moves = new VolumeMoves({ host, namespace: "ns", node: "n1", clock, locks, caches }, { moveReports });
  const whyNoStart = (guest) => locks.whyBusy(guest, { operation: "Start" });
  await moves.begin();
  assert.match(whyNoStart("web1"), /ns.web1.json is damaged.*then remove the file/);
  assert.equal(whyNoStart("web2"), undefined);
  await host.removeFile(file);
  await moves.tick(false, new AbortController().signal);
  assert.equal(whyNoStart("web1"), undefined);
});
