import assert from "node:assert/strict";
import { it } from "node:test";
import { BEAT_ANNOTATION, GUEST_MIRRORS, RENEWALS_ANNOTATION } from "../../crds/index.ts";
import { systemClock as clock } from "../../lib/clock.ts";
import { Barrier, Ledger } from "../ledger/index.ts";
import { Exchange } from "./exchange.ts";

it("a standby omits its phase after an etcd restore that no Lease renewal has detected yet", async () => {
  const leaseWith = (count) => ({ metadata: { annotations: { [BEAT_ANNOTATION]: "", [RENEWALS_ANNOTATION]: count } } });
  const status = { role: "Standby", phase: "Following", epoch: 1 };
  const mirror = { metadata: { name: "web" }, spec: { peerName: "east", id: "id" }, status };
  const caches = {
    guest: () => undefined,
    guests: () => [],
    cluster: () => undefined,
    claimant: () => undefined,
    watchedJobs: { subscribe() {} },
  };
  const ledger = new Ledger({ caches });
  let lease = leaseWith("9");
  ledger.observeLease(lease);
  const client = { list: async (type) => ({ items: type === GUEST_MIRRORS ? [mirror] : [] }), get: async () => lease };
  const context = { node: "n1", client, caches, clock };
  const barrier = new Barrier(context, { ledger, isCurrent: () => true });
  const exchange = new Exchange({ ...context, ledger, barrier }, "east");
  const phase = async () => (await exchange.answer({ known: [] })).guests[0].statement.phase;
  assert.equal(await phase(), "Following");
  lease = leaseWith("4");
  assert.equal(await phase(), undefined);
});
