import assert from "node:assert/strict";
import { beforeEach, describe, test } from "node:test";
import type { ClusterNode, Guest } from "../../../../crds/index.ts";
import { Admission, OUT_OF_TOUCH_MS } from "./admission.ts";

/** What n2 knows. */
let members: string[];
let guests: Guest[];
let age: { nodes: number; guests: number };
let synced: boolean;
let runs: boolean | "unknown";
let admission: Admission;

const guest = (nodeName: string | undefined, lastOn?: string, name = "web1"): Guest =>
  ({
    metadata: { name },
    status: {
      vmid: 100,
      ...(nodeName === undefined ? {} : { nodeName }),
      ...(lastOn === undefined ? {} : { lastNodeName: lastOn }),
    },
  }) as Guest;

beforeEach(() => {
  members = ["n1", "n2"];
  guests = [guest("n1", "n1")];
  age = { nodes: 0, guests: 0 };
  synced = true;
  runs = false;
  const known = <T>(list: () => T[], ageMs: () => number) => ({
    get synced() {
      return synced;
    },
    list,
    lastSeenAgeMs: ageMs,
  });
  admission = new Admission({
    ledger: { knowsLaterRun: ({ metadata }) => metadata.name === "restored" },
    node: "n2",
    nodes: known(
      () => members.map((name) => ({ metadata: { name } }) as ClusterNode),
      () => age.nodes,
    ),
    guests: known(
      () => guests,
      () => age.guests,
    ),
    running: () => runs,
  });
});

const verdict = (from = "n1") => {
  const found = admission.mayReceive(100, from);
  return found.allowed ? "allowed" : found.reason;
};

test("the owner is refused if the ledger knows a later run", () => {
  guests = [guest("n1", "n1", "restored")];
  assert.equal(verdict(), "NotOwner");
});

test("a guest is known by its uid; its vmid is what this node knows", () => {
  const known = guest("n1");
  guests = [guest("n1", "n1", "other"), { ...known, metadata: { ...known.metadata, uid: "u1" } }];
  assert.equal(admission.vmidOf("u1"), 100);
  assert.equal(admission.vmidOf("u2"), undefined);
  age.guests = OUT_OF_TOUCH_MS + 1;
  assert.throws(() => admission.vmidOf("u1"), { reason: "OutOfTouch" });
});

describe("who may list snapshots", () => {
  const told = (from = "n1") => {
    const found = admission.mayList(100, from);
    return found.allowed ? "allowed" : found.reason;
  };

  test("the owner of the guest, and nobody else", () => {
    assert.equal(told(), "allowed");
    assert.equal(told("n3"), "NotOwner");
    guests = [guest(undefined)];
    assert.equal(told(), "NotOwner");
    guests = [];
    assert.equal(told(), "GuestNotFound");
  });

  test("also where the guest ran last, for that is when its owner has to know", () => {
    guests = [guest("n1", "n2")];
    assert.equal(told(), "allowed");
  });

  test("nobody before this node has listed the Guests", () => {
    age.guests = OUT_OF_TOUCH_MS + 1;
    assert.throws(() => told(), { reason: "OutOfTouch" });
  });
});

describe("who may connect", () => {
  test("a node of the cluster, only while its ClusterNode exists", () => {
    assert.equal(admission.isMember("n1"), true);
    members = ["n2"];
    assert.equal(admission.isMember("n1"), false);
    assert.equal(admission.isMember(""), false);
  });

  test("nobody when the cached cluster is stale or missing", () => {
    age.nodes = OUT_OF_TOUCH_MS;
    assert.equal(admission.isMember("n1"), true);
    age.nodes += 1;
    assert.throws(() => admission.isMember("n1"), { reason: "OutOfTouch", class: "transient", message: /for 40 s/ });
    age.nodes = 0;
    synced = false;
    assert.throws(() => admission.isMember("n1"), { reason: "OutOfTouch", message: /ClusterNodes .* yet/ });
  });
});

describe("who may change a copy", () => {
  test("only the owner", () => {
    assert.equal(verdict(), "allowed");
    assert.equal(verdict("n3"), "NotOwner");
    guests = [guest("n2", "n1")];
    assert.equal(verdict("n1"), "NotOwner", "it moved here");
    assert.equal(verdict("n2"), "NotOwner", "nobody else is called as this node is");
  });

  test("nobody, of a guest whose owner is unknown, or that is two guests", () => {
    guests = [guest(undefined)];
    assert.equal(verdict(), "NotOwner");
    guests = [];
    assert.equal(verdict(), "GuestNotFound");
    guests = [guest("n1"), guest("n2", "n2", "web2")];
    assert.equal(verdict(), "VmidNotUnique");
  });

  test("nobody, where it may run", () => {
    for (const answer of [true, "unknown"] as const) {
      runs = answer;
      assert.equal(verdict(), "GuestRuns");
    }
  });

  test("nobody, where it ran last: bound elsewhere and not started there, the newest data is here", () => {
    guests = [guest("n1", "n2")];
    assert.equal(verdict(), "RanHereLast");
    guests = [guest("n1", "n3")];
    assert.equal(verdict(), "allowed");
  });

  test("nobody when the cached guests are stale, though the nodes are current", () => {
    age.guests = OUT_OF_TOUCH_MS + 1;
    assert.throws(() => admission.mayReceive(100, "n1"), { reason: "OutOfTouch" });
  });
});
