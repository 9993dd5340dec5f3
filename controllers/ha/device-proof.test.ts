import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { type ClusterNode, FENCE_ANNOTATION, type NodeFencing } from "../../crds/index.ts";
import type { Lease } from "../../lib/kube/index.ts";
import { fenceRequest, fencingInForce, type HostObservation, isStillOff, maySwitchOff } from "./device-proof.ts";

const lease = (change: object = {}) =>
  ({ spec: { holderIdentity: "n1/boot", leaseTransitions: 3, renewTime: "t", ...change } }) as Lease;
const node = (fencing: Partial<NodeFencing>, failures?: number) =>
  ({
    spec: { fencing: { devices: [{ name: "ipmi", agent: "fence_ipmilan", level: 1 }], ...fencing } },
    ...(failures === undefined ? {} : { status: { fence: { order: { boot: "n1/boot@3", failures } } } }),
  }) as ClusterNode;

test("a host is still off while its Lease is exactly as before the order, and nobody has it as a member", () => {
  const confirmed = { by: "ipmi", boot: "n1/boot@3", renewTime: "t" };
  assert.equal(isStillOff(confirmed, lease(), false), true);
  assert.equal(isStillOff(confirmed, lease(), true), false);
  assert.equal(isStillOff(confirmed, undefined, false), false);
  for (const change of [{ holderIdentity: "n1/next" }, { leaseTransitions: 4 }, { renewTime: "u" }])
    assert.equal(isStillOff(confirmed, lease(change), false), false, JSON.stringify(change));
});

describe("a host may be switched off", () => {
  const lost: HostObservation = { isMember: false, isSilent: true, quorumOverride: false, isRequested: false };
  const may = (observed: Partial<HostObservation> = {}, fencing: Partial<NodeFencing> = {}, held = lease()) =>
    maySwitchOff(node({ mode: "Both", ...fencing }), held, { ...lost, ...observed });

  test("when it is lost and has devices", () => {
    assert.equal(may(), true);
    assert.equal(may({}, { mode: "Hardware" }), true);
    assert.equal(may({}, { mode: "Watchdog" }), false);
    assert.equal(may({}, { devices: [] }), false);
  });
  test("not while it is a member, renews its Lease, or the quorum is overridden", () => {
    for (const observed of [{ isMember: true }, { isSilent: false }, { quorumOverride: true }])
      assert.equal(may(observed), false, JSON.stringify(observed));
  });
  test("when a person asks for it, also with mode Watchdog and under a quorum override", () => {
    assert.equal(may({ isRequested: true, quorumOverride: true }, { mode: "Watchdog" }), true);
    assert.equal(may({ isRequested: true, isMember: true }), false, "by a wish, not by the proof of its loss");
  });
  test("not when its Lease was released or taken", () => {
    for (const holderIdentity of ["", "quorate-crm"]) assert.equal(may({}, {}, lease({ holderIdentity })), false);
  });
});

test("a user's request holds for one boot of the host, and not for long", () => {
  const until = "2026-01-01T00:05:00Z";
  const requested = (request: object, held = lease(), at = "2026-01-01T00:04:59Z") => {
    const annotations = {
      [FENCE_ANNOTATION]: JSON.stringify({ boot: "n1/boot@3", until, reason: "smoke", ...request }),
    };
    return fenceRequest({ metadata: { name: "n1", annotations } } as unknown as ClusterNode, held, Date.parse(at))
      ?.reason;
  };
  assert.equal(requested({}), "smoke");
  assert.equal(requested({}, lease(), until), undefined);
  assert.equal(requested({}, lease({ leaseTransitions: 4 })), undefined);
  assert.equal(requested({ until: "soon" }), undefined);
  assert.equal(requested({ reason: 7 }), undefined);
});

test("with afterFailure None, only a device counts after all have failed for this boot", () => {
  const mode = (fencing: Partial<NodeFencing>, failures?: number, held = lease()) =>
    fencingInForce(node(fencing, failures), held);
  assert.equal(mode({ mode: "Both", afterFailure: "None" }, 1), "Hardware");
  assert.equal(mode({ mode: "Both", afterFailure: "None" }, 0), "Both");
  assert.equal(mode({ mode: "Both", afterFailure: "None" }, 1, lease({ leaseTransitions: 4 })), "Both");
  assert.equal(mode({ mode: "Both" }, 1), "Both");
  assert.equal(mode({ mode: "Watchdog", afterFailure: "None" }, 1), "Watchdog");
});
