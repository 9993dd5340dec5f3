import assert from "node:assert/strict";
import { test } from "node:test";
import type { Guest } from "../../crds/index.ts";
import type { Node } from "../../lib/kube/index.ts";
import { controlPlaneOf } from "./nodes.ts";
import { redundancyOf } from "./redundancy.ts";

const address = (name: string) => `10.0.0.${name.at(-1)}`;

function verdict(names: string[], { endpoints = names.map(address), guests = [] as object[] } = {}): string {
  const nodes = names.map((name) => ({
    metadata: { name },
    status: {
      addresses: [{ type: "InternalIP", address: address(name) }],
      conditions: [{ type: "Ready", status: "True" }],
      nodeInfo: { systemUUID: `ABC-${name}` },
    },
  }));
  const finding = redundancyOf(controlPlaneOf(nodes as Node[], endpoints), ["n1", "n2", "n3"], guests as Guest[]);
  return finding === undefined ? "none" : `${finding.reason}: ${finding.message}`;
}

test("a control plane on the hosts needs three machines, and one elsewhere is not judged", () => {
  assert.equal(verdict([]), "none");
  assert.equal(verdict(["other4"]), "none");
  assert.match(verdict(["n1"]), /^ControlPlaneTooSmall: without n1,/);
  assert.match(verdict(["n1", "n2"]), /^ControlPlaneTooSmall: without n1 or n2,/);
  assert.match(verdict(["n1", "n2", "n3"]), /^Tolerated/);
  assert.match(verdict(["n1", "n2", "small4"]), /^Tolerated/);
});

test("a Ready Node whose API server is not in the endpoints is down, unless the servers advertise other addresses", () => {
  const three = ["n1", "n2", "n3"];
  const without2 = (names: string[]) => ({ endpoints: names.filter((name) => name !== "n2").map(address) });
  assert.match(verdict(three, without2(three)), /^ControlPlaneDegraded: .* down on n2;/);
  assert.match(verdict(three, { endpoints: ["192.168.0.100"] }), /^Tolerated/);
  const five = [...three, "other4", "other5"];
  assert.match(verdict(five, without2(five)), /^Tolerated/);
});

test("a Node is recognized as a guest by its UUID, or by its address where the guest has no UUID", () => {
  const guest = (status: object, spec = {}) => ({ guests: [{ metadata: { name: "kube" }, spec, status }] });
  const addresses = [address("vm4")];
  assert.match(verdict(["vm4"], guest({ hardware: { uuid: "abc-vm4" } })), /^ControlPlaneInGuests: .* guests kube;/);
  assert.match(verdict(["vm4"], guest({ addresses })), /^ControlPlaneInGuests/);
  assert.equal(verdict(["vm4"], guest({ hardware: { uuid: "another" }, addresses })), "none");
  assert.equal(verdict(["vm4"], guest({ addresses }, { service: {} })), "none");
});
