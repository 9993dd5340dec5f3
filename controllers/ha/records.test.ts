import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Guest, HAResource, HAResourceStatus } from "../../crds/index.ts";
import { guestRecordOf, guestStatus } from "./records.ts";

const COMMAND = { uid: "3.1", action: "Start" } as const;
const RUNNING: HAResourceStatus = {
  state: "Started",
  nodeName: "n1",
  guarded: true,
  command: COMMAND,
  result: { uid: "3.1", outcome: "Ok", nodeName: "n1", armed: true },
};

function processed(status: HAResourceStatus): string | undefined {
  return guestRecordOf({ metadata: { name: "web" }, spec: {}, status } as HAResource, undefined, 0)?.processed;
}

describe("an answer that a leader finds", () => {
  it("counts as processed if the status already reflects it", () => {
    assert.equal(processed(RUNNING), "3.1/Ok");
    const over = { sourceNodeName: "n2", targetNodeName: "n1", startTime: "2026-01-01T00:00:00Z" };
    assert.equal(processed({ ...RUNNING, lastFailover: over }), "3.1/Ok");
  });

  const open: Record<string, HAResourceStatus> = {
    "is not that of the command": { ...RUNNING, result: { uid: "2.9", outcome: "Ok", nodeName: "n1" } },
    "is of another node's agent": { ...RUNNING, result: { uid: "3.1", outcome: "Ok", nodeName: "n2" } },
    "is a failure": { ...RUNNING, result: { uid: "3.1", outcome: "Failed", nodeName: "n1" } },
    "is not there": { ...RUNNING, result: undefined } as unknown as HAResourceStatus,
    "does not count for the guard yet": { ...RUNNING, guarded: false },
    "ends a series of failed starts": { ...RUNNING, attempts: { relocations: 0, triedNodeNames: ["n2"] } },
    "ends relocations": { ...RUNNING, attempts: { relocations: 1, triedNodeNames: [] } },
    "ends a failover": { ...RUNNING, lastFailover: { sourceNodeName: "n2", targetNodeName: "n1" } },
    "leaves an old message": { ...RUNNING, message: "it did not start" },
    "is of a stop": { ...RUNNING, state: "RequestStop" },
  };
  for (const [what, status] of Object.entries(open))
    it(`is taken in when it ${what}`, () => assert.equal(processed(status), undefined));
});

describe("a guest in Error", () => {
  const resource = { metadata: { name: "web", namespace: "lab" }, spec: { state: "Started" } } as HAResource;
  const record = { state: "Error", node: "n2", since: 0, command: COMMAND, triedNodes: [], relocations: 0 } as const;
  const error = (owner: string | undefined) => {
    const guest = owner === undefined ? undefined : ({ status: { nodeName: owner } } as Guest);
    const status = guestStatus(resource, record, "2026-01-01T00:00:00Z", undefined, {
      guest,
      runsOn: [],
      heard: true,
    });
    return status.conditions?.find(({ type }) => type === "Error");
  };

  it("says that its guest must be bound back to where it may run, and how", () => {
    const { reason, message = "" } = error("n1") ?? {};
    assert.equal(reason, "BoundElsewhere");
    assert.match(message, /^Guest "web" is bound to n1, but it belongs to n2 and may run there/);
    assert.match(message, /kubectl patch guest web -n lab .*--subresource=status .*"nodeName":"n2"/);
  });

  it("reports what failed when the binding is correct or absent", () => {
    for (const owner of ["n2", undefined]) assert.equal(error(owner)?.reason, "Failed");
  });

  it("keeps its cause after the process on another node has ended", () => {
    const shown = (before, runsOn) =>
      guestStatus({ ...resource, status: before }, record, "2026-01-01T00:00:00Z", undefined, { runsOn, heard: true });
    const { reason, message } = shown(shown(undefined, ["n1"]), []).conditions.find(({ type }) => type === "Error");
    assert.equal(reason, "RunsElsewhere");
    assert.match(message, /ran on another node.*--clear-error$/);
  });

  it("names the reason of the last failure unless the condition has the same", () => {
    const shown = (message: string) => {
      const failed = { ...resource, status: { result: { uid: "3.1", outcome: "Failed", message } } } as HAResource;
      const tried = { ...record, triedNodes: ["n2"] };
      const { conditions } = guestStatus(failed, tried, "2026-01-01T00:00:00Z", undefined, { runsOn: [], heard: true });
      const found = conditions?.find(({ type }) => type === "Error");
      return `${found?.reason}: ${found?.message}`;
    };
    assert.match(shown("StartFailed: no KVM"), /^StartFailed: "web" did not start on n2 \(no KVM\)/);
    assert.match(shown("BridgeMissing: no br0"), /^StartFailed: .* \(BridgeMissing: no br0\)/);
  });
});

it("shows the loss of a failover when a guest that was recovered while stopped is started", () => {
  const lastFailover = { sourceNodeName: "n2", targetNodeName: "n1", cutTime: "2026-01-01T00:00:42Z" };
  const command = { ...COMMAND, data: { run: 1, sequence: 7, dataTime: "2026-01-01T00:00:09Z" } };
  const status = { ...RUNNING, command, lastFailover };
  const resource = { metadata: { name: "web" }, spec: { state: "Started" }, status } as HAResource;
  const record = guestRecordOf(resource, undefined, 0) ?? assert.fail("no record");
  const shown = guestStatus(resource, record, "2026-01-01T00:01:22Z", undefined, {
    guest: undefined,
    runsOn: [],
    heard: true,
  });
  assert.equal(shown.lastFailover?.ageOfDataSeconds, 33);

  // The node has refused a start without loss.
  status.lastFailover = { ...lastFailover, lossless: true, ageOfDataSeconds: 0 };
  const refused = guestStatus(resource, record, "2026-01-01T00:01:22Z", undefined, { runsOn: [], heard: true });
  assert.deepEqual(refused.lastFailover, shown.lastFailover);
  const diverted = (change) =>
    guestStatus(resource, { ...record, ...change }, "2026-01-01T00:01:22Z", undefined, { runsOn: [], heard: true });
  assert.deepEqual(diverted({ state: "Recovery" }).lastFailover, lastFailover);
  status.result = { ...status.result, nodeName: "n3" };
  assert.deepEqual(diverted({ node: "n3" }).lastFailover, { ...shown.lastFailover, targetNodeName: "n3" });
});

it("completes a failover although the time of its fence has shifted", () => {
  const lastFailover = { sourceNodeName: "n2", targetNodeName: "n1", fenceTime: "2026-01-01T00:00:55Z" };
  const resource = { metadata: { name: "web" }, spec: { state: "Started" }, status: { ...RUNNING, lastFailover } };
  const record = { ...guestRecordOf(resource, undefined, 0), failover: { from: "n2", fencedAt: 0 } };
  const [startTime, notes] = ["2026-01-01T00:00:56Z", { fenceTime: "2026-01-01T00:00:54Z", lossless: true }];
  const shown = guestStatus(resource, record, startTime, notes, { runsOn: [], heard: true });
  assert.deepEqual(shown.lastFailover, { ...lastFailover, startTime });
});

it("shows the loss of a failover at the node to which a failed start moves the guest", () => {
  const lastFailover = { sourceNodeName: "n2", targetNodeName: "n1", ageOfDataSeconds: 58 };
  const status = { ...RUNNING, state: "Relocate", targetNodeName: "n3", lastFailover };
  const resource = { metadata: { name: "web" }, spec: { state: "Started" }, status };
  const command = { uid: "next", action: "Start", data: { newest: true } };
  const record = {
    ...guestRecordOf(resource, undefined, 0),
    state: "Started",
    node: "n3",
    command,
    triedNodes: ["n1"],
  };
  const shown = guestStatus(resource, record, "2026-01-01T00:01:22Z", undefined, { runsOn: [], heard: true });
  assert.deepEqual(shown.lastFailover, { ...lastFailover, targetNodeName: "n3" });
});

it("completes a failover if the guest was moved before the target reported its start", () => {
  const lastFailover = { sourceNodeName: "n2", targetNodeName: "n3", ageOfDataSeconds: 18 };
  const resource = { metadata: { name: "web" }, spec: { state: "Started" }, status: { ...RUNNING, lastFailover } };
  const startTime = "2026-01-01T00:01:22Z";
  const shown = guestStatus(resource, guestRecordOf(resource, undefined, 0), startTime, undefined, { runsOn: [] });
  assert.deepEqual(shown.lastFailover, { ...lastFailover, startTime });
});

it("withdraws the loss of a failover if the guest returns to its own disks", () => {
  const lastFailover = { sourceNodeName: "n2", targetNodeName: "n1", ageOfDataSeconds: 58 };
  const status = { ...RUNNING, result: { ...RUNNING.result, nodeName: "n2" }, lastFailover };
  const resource = { metadata: { name: "web" }, spec: { state: "Started" }, status };
  const record = { ...guestRecordOf(resource, undefined, 0), state: "RequestStop", node: "n2" };
  const ageIfLastOn = (lastNodeName) =>
    guestStatus(resource, record, "2026-01-01T00:01:22Z", undefined, {
      guest: { status: { lastNodeName } },
      runsOn: [],
    }).lastFailover.ageOfDataSeconds;
  assert.deepEqual(["n2", "n1"].map(ageIfLastOn), [undefined, 58]);
  status.result.nodeName = "n3";
  assert.equal(ageIfLastOn("n2"), 58, "n2 never reported the start after an earlier failover");
});

it("includes the loss of an earlier failover whose target never started the guest", () => {
  const ageAfter = (earlier, notes) => {
    const lastFailover = { sourceNodeName: "n2", targetNodeName: "n1", ...earlier };
    const status = { ...RUNNING, state: "Recovery", lastFailover };
    const resource = { metadata: { name: "web" }, spec: { state: "Started" }, status };
    const failover = { from: "n1", fencedAt: 0 };
    const record = { ...guestRecordOf(resource, undefined, 0), state: "Started", node: "n3", failover };
    const shown = guestStatus(resource, record, "2026-01-01T00:01:22Z", notes, { runsOn: [], heard: true });
    assert.equal(shown.lastFailover.lossless, undefined);
    return shown.lastFailover.ageOfDataSeconds;
  };
  const lossless = { lossless: true, ageOfDataSeconds: 0 };
  assert.equal(ageAfter({ ageOfDataSeconds: 58 }, lossless), 58);
  assert.equal(ageAfter({ ageOfDataSeconds: 58, targetNodeName: "n4" }, lossless), 58, "it was moved in between");
  assert.equal(ageAfter({}, lossless), undefined);
  assert.equal(ageAfter({}, { ageOfDataSeconds: 52 }), 52, "the age of a copy is known without the earlier one");
});
