import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import type { ClusterNodeStatus } from "../../../crds/index.ts";
import type { CorosyncStatus } from "../../cluster/corosync/index.ts";
import { type NodeFacts, nodeStatus } from "./node-status.ts";

const WALL = "2026-11-21T00:00:00Z";
const facts: NodeFacts = {
  release: "1",
  mode: "SystemdUnit",
  bootId: "b",
  corosync: undefined,
  lastLoad: undefined,
  key: {},
  addresses: [],
  lrm: { mode: "Active", epoch: 1, activeGuests: 1 },
  watchdog: undefined,
  longestWatchdogTimeoutSeconds: undefined,
  transfer: undefined,
  capacity: { cpu: 1, memoryBytes: 1 },
  usage: undefined,
};
const report = (changes: Partial<NodeFacts>, before?: ClusterNodeStatus) =>
  nodeStatus({ ...facts, ...changes }, before, 1, WALL);

describe("corosync's running configuration", () => {
  const running = (times: object): CorosyncStatus => ({
    quorum: {
      state: "Running",
      quorate: true,
      ringId: "1.4",
      nodeId: 1,
      members: [],
    } as unknown as CorosyncStatus["quorum"],
    running: { configVersion: 2, ...times, configuredNodes: [], links: [] },
  });
  const times = ({ corosync }: ClusterNodeStatus) => [corosync?.tokenMilliseconds, corosync?.consensusMilliseconds];
  const slow = { tokenMilliseconds: 10_650, consensusMilliseconds: 12_780 };

  test("is reported from corosync, not from its file", () => {
    assert.deepEqual(times(report({ corosync: running(slow) })), [10_650, 12_780]);
    const fast = { tokenMilliseconds: 1650, consensusMilliseconds: 1980 };
    assert.deepEqual(times(report({ corosync: running(fast) }, report({ corosync: running(slow) }))), [1650, 1980]);
  });

  test("is kept while corosync does not answer, since it may still apply", () => {
    const before = report({ corosync: running(slow) });
    const none = [undefined, { quorum: { state: "Stopped" } as CorosyncStatus["quorum"] }, running({})];
    for (const corosync of none) assert.deepEqual(times(report({ corosync }, before)), [10_650, 12_780]);
    assert.deepEqual(times(report({})), [undefined, undefined]);
  });
});

test("a condition shows when the agent's client certificate expires", () => {
  const said = (changes: Partial<NodeFacts>) =>
    report(changes).conditions?.flatMap(({ type, status, reason }) =>
      type === "SignInLasts" ? [`${status} ${reason}`] : [],
    );
  assert.deepEqual(said({}), []);
  assert.deepEqual(said({ clientCertificate: { reason: "Valid", message: "until then" } }), ["True Valid"]);
  assert.deepEqual(said({ clientCertificate: { reason: "EndsSoon", message: "soon" } }), ["False EndsSoon"]);
});

describe("the time-out of the watchdog", () => {
  const device = "/dev/watchdog0";
  const of = ({ watchdog }: ClusterNodeStatus) => [watchdog?.timeoutSeconds, watchdog?.armed];
  const armed = report({ watchdog: { device, timeoutSeconds: 60, armed: true } });

  test("is what was read back", () => assert.deepEqual(of(armed), [60, true]));

  test("is kept while the keeper does not answer, or has not reopened the running device", () => {
    const silent = report({ watchdog: undefined }, armed);
    assert.deepEqual(of(silent), [60, false]);
    const restarted = report({ watchdog: { device, armed: true } }, silent);
    assert.deepEqual(of(restarted), [60, false]);
    assert.equal(restarted.conditions?.find(({ type }) => type === "WatchdogArmed")?.status, "False");
    assert.deepEqual(of(report({ watchdog: undefined }, restarted)), [60, false]);
  });

  test("keeps the device's identity while the keeper does not answer", () => {
    const known = report({ watchdog: { device, identity: "iTCO_wdt", timeoutSeconds: 60, armed: true } });
    assert.equal(report({ watchdog: undefined }, known).watchdog?.identity, "iTCO_wdt");
    assert.equal(report({ watchdog: { device, armed: false } }, known).watchdog?.identity, undefined);
  });

  test("does not guard a host that outlived its reset deadline, as the condition reports", () => {
    const { watchdog, conditions } = report({
      watchdog: { device, timeoutSeconds: 60, armed: true, outlived: true, message: "it was suspended" },
    });
    assert.deepEqual([watchdog?.armed, watchdog?.timeoutSeconds], [false, 60]);
    const condition = conditions?.find(({ type }) => type === "WatchdogArmed");
    assert.deepEqual(
      [condition?.status, condition?.reason, condition?.message],
      ["False", "WatchdogDidNotFire", "it was suspended"],
    );
  });

  test("is dropped when the keeper reports that it is disarmed, or reports another timeout", () => {
    assert.deepEqual(of(report({ watchdog: { device, armed: false } }, armed)), [undefined, false]);
    assert.deepEqual(of(report({ watchdog: { device, timeoutSeconds: 10, armed: true } }, armed)), [10, true]);
  });
});

describe("the links", () => {
  let more: Partial<NodeFacts> = {};
  const seen = (members: number[], quorate: boolean, ...up: Record<number, boolean>[]) => {
    const links = up.map((peers, number) => ({
      number,
      peers: Object.entries(peers).map(([nodeId, connected]) => ({ nodeId: Number(nodeId), connected })),
    }));
    const { linksUp, conditions } = report({
      names: new Map([[3, "n3"]]),
      ...more,
      corosync: {
        quorum: {
          state: "Running",
          quorate,
          members: members.map((nodeId) => ({ nodeId })),
        } as unknown as CorosyncStatus["quorum"],
        running: { configVersion: 2, configuredNodes: [], links },
      },
    });
    const healthy = conditions?.find(({ type }) => type === "LinksHealthy");
    said = healthy?.message;
    return `${linksUp} ${healthy?.status} ${healthy?.reason}`;
  };
  let said: string | undefined;

  test("are healthy when they reach every member; a host that is off is not their fault", () => {
    assert.equal(seen([1, 2, 3], true, { 2: true, 3: true }, { 2: true, 3: true }), "2/2 True AllPeersUp");
    assert.equal(seen([1, 2], true, { 2: true, 3: false }, { 2: true, 3: false }), "2/2 True AllPeersUp");
    assert.equal(seen([1, 2, 3], true, { 2: true, 3: true }, { 2: true, 3: false }), "1/2 False PeersDown");
  });

  test("are all missed on the side that lost quorum", () => {
    assert.equal(seen([1], false, { 2: false, 3: false }, { 2: false, 3: false }), "0/2 False PeersDown");
  });

  test("that are optional are reported, but not as a problem", () => {
    more = { optionalLinks: new Set([1]) };
    assert.equal(seen([1, 2, 3], true, { 2: true, 3: true }, { 2: false, 3: false }), "1/2 True OptionalLinkDown");
    assert.equal(said, "links that may be down do not reach every member: node 2 not by link 1; n3 not by link 1");
    assert.equal(seen([1, 2, 3], true, { 2: false, 3: true }, { 2: false, 3: false }), "0/2 False PeersDown");
    assert.match(said ?? "", /: node 2 not by link 0$/);
    more = {};
  });

  test("without its address is named with the address, also while corosync does not run", () => {
    const links = [0, 1].map((number) => ({ number, address: `10.6.${number}.2` }));
    const healthy = (address: string, optionalLinks: ReadonlySet<number> = new Set()) =>
      report({
        addresses: [{ interface: "eth0", address }],
        assigned: { name: "n2", links },
        optionalLinks,
        corosync: undefined,
      }).conditions?.find(({ type }) => type === "LinksHealthy");
    const missing = healthy("10.6.1.2/24");
    assert.equal(missing?.reason, "AddressMissing");
    assert.match(missing?.message ?? "", /^n2 does not have 10\.6\.0\.2, its address on link 0: /);
    assert.equal(healthy("10.6.1.2/24", new Set([0]))?.reason, "NoLinks");
  });

  test("name the unreachable nodes for each link", () => {
    seen([1, 2, 3], true, { 2: true, 3: false }, { 2: false, 3: false });
    assert.equal(said, "2 of 2 links do not reach every member: node 2 not by link 1; n3 not by link 0, 1");
  });
});

test("a node without links is healthy only if it has no configured peer", () => {
  const healthy = (configuredNodes: number[]) => {
    const running = { configuredNodes, links: [] };
    const corosync = { quorum: { state: "Running", quorate: true, members: [] }, running };
    return report({ corosync }).conditions?.find(({ type }) => type === "LinksHealthy")?.status;
  };
  assert.deepEqual([[1], [1, 2], []].map(healthy), ["True", "False", "False"]);
});

test("a link reports its unreachable and its slow peers", () => {
  const peer = (nodeId: number, latencyMicroseconds: number) => ({
    nodeId,
    connected: true,
    latencyMicroseconds,
  });
  const peers = [peer(2, 3400), peer(3, 7600), { nodeId: 4, connected: false }];
  const quorum = { state: "Running", quorate: true, members: [] } as unknown as CorosyncStatus["quorum"];
  const running = { configuredNodes: [], links: [{ number: 0, peers }] };
  const said = { unreachedNodeIds: [4], slowPeers: [{ nodeId: 3, milliseconds: 8 }] };
  assert.deepEqual(report({ corosync: { quorum, running } }).linkStatus, [
    { number: 0, peersUp: 2, peersTotal: 3, ...said },
  ]);
});

test("a host on which no keeper can be installed says why", () => {
  const message = (keeperProblem?: string) => report({ keeperProblem }).watchdog?.message;
  assert.equal(message("keeper 1: no space left on device"), "keeper 1: no space left on device");
  assert.match(message() ?? "", /does not answer/);
});

test("a watchdog that fails to arm has its own reason, with the cause", () => {
  const watchdog = { device: "/dev/watchdog0", armed: false, message: "EBUSY" };
  const of = ({ conditions }: ClusterNodeStatus) => {
    const { reason, message } = conditions?.find(({ type }) => type === "WatchdogArmed") ?? {};
    return [reason, message];
  };
  assert.deepEqual(of(report({ watchdog, armingProblem: "EBUSY" })), ["WatchdogUnavailable", "EBUSY"]);
  assert.deepEqual(of(report({ armingProblem: "no answer" })), ["WatchdogUnavailable", "no answer"]);
  assert.deepEqual(of(report({ watchdog })), ["NotArmed", "EBUSY"]);
});

test("writes only conditions that the agents' policy admits, since any other blocks the whole status", () => {
  const policy = readFileSync(new URL("../../../crds/admission/agents-own-node.yaml", import.meta.url), "utf8");
  const allowed: readonly string[] =
    /name: ownConditions\n\s+expression: "\[(.*)\]"/.exec(policy)?.[1]?.match(/[A-Za-z]+/g) ?? [];
  const all = report({
    clientCertificate: { reason: "Valid", message: "until 2027" },
    confinement: { problem: "no namespaces" },
    watchdog: { device: "/dev/watchdog0", armed: false, message: "in use" },
    armingProblem: "in use",
  });
  const written = (all.conditions ?? []).map(({ type }) => type);
  assert.ok(written.includes("GuestsConfined") && written.includes("SignInLasts"));
  assert.deepEqual(
    written.filter((type) => !allowed.includes(type)),
    [],
  );
});

test("a failed trial shows in StoragesAvailable, unless a storage has failed altogether", () => {
  const shown = (state: "Available" | "Full") =>
    report({ storages: [{ name: "tank", state, trialProblem: "cannot send" }] }).conditions?.at(-1);
  assert.deepEqual([shown("Available")?.status, shown("Available")?.reason], ["False", "StorageTrialFailed"]);
  assert.match(shown("Available")?.message ?? "", /^storage "tank" cannot send\. .*previous version of the kernel/);
  assert.equal(shown("Full")?.reason, "StorageFull");
});

describe("a lost address", () => {
  const on = (name: string, host: string) => ({ interface: name, address: `10.6.${host}` });
  const [wired, wireless] = [on("eth0", "1.3/24"), on("wlan0", "1.4/24")];
  const after = (...history: NodeFacts["addresses"][]) =>
    history.reduce((before, addresses) => report({ addresses, linkNetworks: ["10.6.1.0/24"] }, before), {
      addresses: [wired, wireless, on("eth1", "2.3/24")],
    } as ClusterNodeStatus);

  test("is inactive while its cable is out, and is not offered for transfers", () => {
    const { addresses, inactiveAddresses } = after([wireless], [wireless]);
    assert.deepEqual([addresses, inactiveAddresses], [[wireless], [wired]]);
    assert.equal(after([wireless], [wired, wireless]).inactiveAddresses, undefined);
  });

  test("stays inactive if another card returns first, or a virtual address arrives", () => {
    assert.deepEqual(after([], [wireless]).inactiveAddresses, [wired]);
    assert.deepEqual(after([wireless, on("wlan0", "1.9/32")]).inactiveAddresses, [wired]);
  });

  test("is replaced by a new address, or by another of its interface", () => {
    assert.equal(after([], [on("br0", "1.13/24")]).inactiveAddresses, undefined);
    const second = on("eth0", "1.13/24");
    assert.equal(after([wired, second], [second]).inactiveAddresses, undefined);
  });
});
