import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fc } from "../../lib/testing/properties.ts";
import { type CorosyncConfig, normalize, totalVotes } from "./corosync-config.ts";
import { decideRollout } from "./rollout.ts";
import {
  type Desired,
  type DesiredNode,
  LOAD_DEADLINE_MS,
  type NodeObserved,
  type Observed,
  type Published,
} from "./rollout-types.ts";

/** A cluster of agents that load what is published, with their corosyncs. */
class World {
  published: Published | undefined;
  desired: Desired;
  readonly hosts = new Map<string, Host>();
  /** Every configuration that was published, in order. */
  readonly history: Published[] = [];
  readonly steps: string[] = [];
  publishedForMs = 0;
  /** Since a host that was away is behind. */
  returnedForMs = Number.POSITIVE_INFINITY;
  agentsForMs = 60_000;
  declaredForMs = 60_000;

  constructor(nodes: number, changes: Partial<Desired> = {}) {
    this.desired = desired(nodes, changes);
    for (const node of this.desired.nodes) this.boot(node.name);
  }

  boot(name: string): Host {
    const host = { alive: true, running: false, version: 0, loads: true, brokenLinks: new Set<number>() };
    this.hosts.set(name, host);
    return host;
  }

  host(name: string): Host {
    const host = this.hosts.get(name);
    assert.ok(host, `no host ${name}`);
    return host;
  }

  get config(): CorosyncConfig {
    assert.ok(this.published);
    return this.published.config;
  }

  /** All running corosyncs see each other. */
  get membership(): Set<number> {
    const members = this.published?.config.nodes.filter(({ name }) => this.hosts.get(name)?.running) ?? [];
    return new Set(members.map(({ nodeId }) => nodeId));
  }

  get quorate(): boolean {
    if (this.published === undefined) return false;
    const votes = this.config.nodes.reduce(
      (sum, { nodeId, votes }) => sum + (this.membership.has(nodeId) ? votes : 0),
      this.config.qdevice?.votes ?? 0,
    );
    return votes > (this.config.expectedVotes ?? totalVotes(this.config)) / 2;
  }

  observe(): Observed {
    const nodes = new Map<string, NodeObserved>();
    for (const [name, { alive, running, version, brokenLinks }] of this.hosts) {
      const addresses = this.published?.config.nodes.find((node) => node.name === name)?.addresses ?? [];
      const linksUp = new Map(
        addresses.filter(({ link }) => !brokenLinks.has(link)).map(({ link, address }) => [link, address]),
      );
      const config = this.history.find((each) => each.version === version)?.config;
      nodes.set(name, { alive, running, version, linksUp, config });
    }
    return {
      nodes,
      membership: this.quorate ? this.membership : undefined,
      wasPublished: this.history.length > 0,
      publishedForMs: this.publishedForMs,
      behindForMs: Math.min(this.publishedForMs, this.returnedForMs),
      agentsForMs: this.agentsForMs,
      declaredForMs: this.declaredForMs,
    };
  }

  /** Runs one reconcile. */
  decide() {
    const decision = decideRollout(this.published, this.desired, this.observe());
    const { step, node, publish } = decision;
    const line = node === undefined ? step : `${step} ${node}`;
    if (this.steps.at(-1) !== line) this.steps.push(line);
    if (publish !== undefined) {
      this.published = publish;
      this.history.push(publish);
      this.publishedForMs = 0;
    }
    return decision;
  }

  /** The agents load what is published, if they can. */
  load(): void {
    const { published } = this;
    if (published === undefined) return;
    for (const [name, host] of this.hosts) {
      if (!host.alive) continue;
      const known = published.config.nodes.some((node) => node.name === name);
      if (!published.admitted.includes(name) || !known) host.running = false;
      else if (host.loads) Object.assign(host, { running: true, version: published.version });
    }
  }

  settle(): void {
    for (let turn = 0; turn < 200; turn += 1) {
      const { publish, step } = this.decide();
      this.load();
      if (publish === undefined && step === "Stable") return;
      this.publishedForMs += 1000;
    }
    assert.fail(`it does not settle: ${this.steps.join(", ")}`);
  }

  change(name: string, changes: Partial<DesiredNode>): void {
    this.desired = {
      ...this.desired,
      nodes: this.desired.nodes.map((node) => (node.name === name ? { ...node, ...changes } : node)),
    };
  }
}

interface Host {
  alive: boolean;
  running: boolean;
  version: number;
  loads: boolean;
  brokenLinks: Set<number>;
}

const desiredNode = (n: number): DesiredNode => ({ name: `n${n}`, nodeId: n, votes: 1 });

/** @param networks link number -> the third number of its addresses */
const linksOf = (names: readonly string[], networks: Record<number, number>) =>
  Object.entries(networks).map(([number, net]) => ({
    number: Number(number),
    priority: 1,
    addresses: new Map(names.map((name) => [name, { address: `10.6.${net}.${name.slice(1)}` }])),
  }));

const ALL = ["n1", "n2", "n3", "n4", "n5", "n6"];

function desired(nodes: number, changes: Partial<Desired> = {}): Desired {
  return {
    clusterName: "lab",
    cipher: "aes256",
    hash: "sha256",
    tokenMilliseconds: 3000,
    tokenCoefficientMilliseconds: 125,
    realtime: true,
    links: linksOf(ALL, { 0: 0, 1: 1 }),
    nodes: Array.from({ length: nodes }, (_, n) => desiredNode(n + 1)),
    ...changes,
  };
}

const votesOf = ({ nodes }: CorosyncConfig) => Object.fromEntries(nodes.map(({ name, votes }) => [name, votes]));
const networksOf = ({ nodes }: CorosyncConfig) =>
  nodes[0]?.addresses.map(({ link, address }) => `${link}=${address.split(".")[2]}`).join(" ");

describe("forming a cluster", () => {
  test("admits all nodes that have an agent at once", () => {
    const world = new World(3);
    world.settle();
    assert.deepEqual(world.steps, ["Form", "Formed", "Stable"]);
    assert.equal(world.history[0]?.version, 1);
    assert.deepEqual(world.published?.admitted, ["n1", "n2", "n3"]);
    assert.deepEqual(votesOf(world.config), { n1: 1, n2: 1, n3: 1 });
  });
  test("waits a while for a missing agent, then begins without it", () => {
    const world = new World(3);
    world.host("n3").alive = false;
    world.change("n3", { notReady: "waiting for the agent of n3" });
    world.agentsForMs = 1000;
    assert.equal(world.decide().step, "WaitForAgents");
    world.agentsForMs = 20_000;
    world.decide();
    assert.deepEqual(votesOf(world.config), { n1: 1, n2: 1 });
  });
  test("does not begin with a part of what one apply declares", () => {
    const world = new World(3);
    world.declaredForMs = 999;
    assert.equal(world.decide().step, "WaitForNodes");
    world.declaredForMs = 1_000;
    const { desired: all } = world;
    // The ids are written one after the other, and seen so.
    world.desired = { ...all, nodes: all.nodes.slice(0, 2), unnumbered: "n3" };
    assert.equal(world.decide().step, "WaitForNodes");
    world.desired = all;
    assert.equal(world.decide().step, "Form");
  });
  test("a mistake can be corrected before the first quorum", () => {
    const world = new World(2);
    world.decide();
    world.desired = { ...world.desired, links: linksOf(ALL, { 0: 9 }) };
    world.decide();
    assert.equal(networksOf(world.config), "0=9");
    assert.equal(world.published?.version, 2);
  });
  test("does nothing without nodes, and reports that", () => {
    const { step, reason, publish } = decideRollout(undefined, desired(0), new World(0).observe());
    assert.deepEqual([step, publish], ["WaitForAgents", undefined]);
    assert.match(reason, /apply one for each host/);
  });
});

describe("a fourth node joins", () => {
  test("members first, without a vote, then it starts, then it votes", () => {
    const world = new World(3);
    world.settle();
    world.desired = { ...world.desired, nodes: [...world.desired.nodes, desiredNode(4)] };
    world.boot("n4");
    const before = world.history.length;
    world.settle();
    const seen = world.history.slice(before).map(({ version, config, admitted }) => ({
      version,
      votes: votesOf(config).n4,
      starts: admitted.includes("n4"),
    }));
    assert.deepEqual(seen, [
      { version: 2, votes: 0, starts: false },
      { version: 2, votes: 0, starts: true },
      { version: 3, votes: 1, starts: true },
    ]);
  });
  test("is not admitted while one member has not loaded the configuration", () => {
    const world = new World(3);
    world.settle();
    world.desired = { ...world.desired, nodes: [...world.desired.nodes, desiredNode(4)] };
    world.boot("n4");
    world.host("n2").loads = false;
    world.decide();
    world.load();
    for (let turn = 0; turn < 5; turn += 1)
      assert.deepEqual([world.decide().step, world.published?.admitted.includes("n4")], ["Load", false]);
  });
  test("that never starts costs nobody the quorum", () => {
    const world = new World(1);
    world.settle();
    world.desired = { ...world.desired, nodes: [...world.desired.nodes, desiredNode(2)] };
    world.boot("n2").loads = false;
    for (let turn = 0; turn < 20; turn += 1) {
      world.decide();
      world.load();
      assert.ok(world.quorate);
    }
    assert.deepEqual(votesOf(world.config), { n1: 1, n2: 0 });
  });
  test("waits until all nodes are members", () => {
    const world = new World(3);
    world.settle();
    Object.assign(world.host("n3"), { alive: false, running: false });
    world.desired = { ...world.desired, nodes: [...world.desired.nodes, desiredNode(4)] };
    world.boot("n4");
    assert.match(world.decide().reason, /n4 joins when all nodes are members; n3 is not/);
  });
});

describe("a node leaves", () => {
  test("its vote first, then its corosync stops, then it is out of the configuration", () => {
    const world = new World(3);
    world.settle();
    world.change("n3", { leaving: {} });
    const before = world.history.length;
    world.settle();
    const seen = world.history
      .slice(before)
      .map(({ config, admitted }) => ({ votes: votesOf(config).n3, runs: admitted.includes("n3") }));
    assert.deepEqual(seen, [
      { votes: 0, runs: true },
      { votes: 0, runs: false },
      { votes: undefined, runs: false },
    ]);
    assert.deepEqual(world.config.formerNodes, [{ name: "n3", nodeId: 3 }], "its id is not given out again");
  });
  test("from two nodes, without a moment without quorum", () => {
    const world = new World(2);
    world.settle();
    world.change("n2", { leaving: {} });
    for (let turn = 0; turn < 10; turn += 1) {
      world.decide();
      world.load();
      assert.ok(world.quorate, world.steps.join());
    }
    assert.deepEqual(votesOf(world.config), { n1: 1 });
  });
  test("not while guests need it, and not out of the configuration before it is proven off", () => {
    const world = new World(3);
    world.settle();
    world.change("n3", { leaving: { neededBy: "guest web1 is on n3" } });
    assert.deepEqual([world.decide().reason, world.published?.version], ["guest web1 is on n3", 1]);
    Object.assign(world.host("n3"), { alive: false, running: false });
    world.change("n3", { leaving: { notOff: "n3 is not proven off" } });
    for (let turn = 0; turn < 10; turn += 1) {
      world.decide();
      world.load();
    }
    assert.deepEqual([world.decide().reason, votesOf(world.config).n3], ["n3 is not proven off", 0]);
    world.change("n3", { leaving: {} });
    world.settle();
    assert.deepEqual(votesOf(world.config), { n1: 1, n2: 1 });
  });
  test("the last node stays", () => {
    const world = new World(1);
    world.settle();
    world.change("n1", { leaving: {} });
    assert.match(world.decide().reason, /n1 is the last node; delete the Cluster/);
  });
  test("stays in the configuration for as long as its corosync is a member", () => {
    const world = new World(3);
    world.settle();
    world.change("n3", { leaving: {} });
    world.decide();
    world.load();
    assert.deepEqual(world.decide().publish?.admitted, ["n1", "n2"]);
    world.publishedForMs = 3_600_000;
    assert.equal(world.decide().publish, undefined);
    world.settle();
    assert.equal(world.config.nodes.length, 2);
  });
  test("whose object was removed by force leaves once it is not a member", () => {
    const world = new World(3);
    world.settle();
    world.desired = { ...world.desired, nodes: world.desired.nodes.slice(0, 2) };
    world.settle();
    assert.deepEqual(votesOf(world.config), { n1: 1, n2: 1 });
  });
});

describe("links", () => {
  const networks = (world: World, from: number) => world.history.slice(from).map(({ config }) => networksOf(config));
  test("one is added, verified, and the old one removed", () => {
    const world = new World(3, { links: linksOf(ALL, { 0: 0 }) });
    world.settle();
    const before = world.history.length;
    world.desired = { ...world.desired, links: linksOf(ALL, { 1: 1 }) };
    world.settle();
    assert.deepEqual(networks(world, before), ["0=0 1=1", "1=1"]);
  });
  test("the only link moves by way of a spare one", () => {
    const world = new World(3, { links: linksOf(ALL, { 0: 0 }) });
    world.settle();
    const before = world.history.length;
    world.desired = { ...world.desired, links: linksOf(ALL, { 0: 9 }) };
    world.settle();
    assert.deepEqual(networks(world, before), ["0=0 7=9", "7=9", "0=9 7=9", "0=9"]);
  });
  test("one of two moves while the other carries the traffic", () => {
    const world = new World(3);
    world.settle();
    const before = world.history.length;
    world.desired = { ...world.desired, links: linksOf(ALL, { 0: 9, 1: 1 }) };
    world.settle();
    assert.deepEqual(networks(world, before), ["1=1", "0=9 1=1"]);
  });
  test("the last working link is not removed", () => {
    const world = new World(3);
    world.settle();
    world.host("n2").brokenLinks.add(1);
    world.desired = { ...world.desired, links: linksOf(ALL, { 0: 9, 1: 1 }) };
    assert.match(world.decide().reason, /repair link 1 first/);
    assert.equal(world.published?.version, 1);
  });
  test("an optional link is added without blocking changes to the others", () => {
    const optional = (networks: Record<number, number>) =>
      linksOf(ALL, networks).map((link) => (link.number === 1 ? { ...link, optional: true as const } : link));
    const world = new World(3, { links: linksOf(ALL, { 0: 0 }) });
    world.settle();
    for (const name of ["n1", "n2", "n3"]) world.host(name).brokenLinks.add(1);
    const before = world.history.length;
    world.desired = { ...world.desired, links: optional({ 0: 0, 1: 1 }) };
    world.settle();
    world.desired = { ...world.desired, links: optional({ 0: 9, 1: 1 }) };
    world.settle();
    assert.deepEqual(networks(world, before), ["0=0 1=1", ...["0=0 1=1 7=9", "1=1 7=9", "0=9 1=1 7=9", "0=9 1=1"]]);
  });
  test("a new link that does not reach a node is reverted, and not retried at once", () => {
    const world = new World(3, { links: linksOf(ALL, { 0: 0 }) });
    world.settle();
    world.host("n3").brokenLinks.add(1);
    world.desired = { ...world.desired, links: linksOf(ALL, { 0: 0, 1: 1 }) };
    world.decide();
    world.load();
    assert.deepEqual([world.decide().step, networksOf(world.config)], ["Load", "0=0 1=1"]);
    world.publishedForMs = LOAD_DEADLINE_MS;
    const reverted = world.decide();
    assert.deepEqual(
      [reverted.step, reverted.node, networksOf(world.config), world.published?.version],
      ["Revert", "n3", "0=0", 3],
    );
    world.load();
    assert.equal(world.decide().step, "Reverted");
    assert.match(world.decide().reason, /AddLink was reverted: link 1 of n3 does not reach all members/);
    world.publishedForMs = 600_000;
    world.host("n3").brokenLinks.clear();
    world.settle();
    assert.equal(networksOf(world.config), "0=0 1=1");
  });
  test("one on which a node has no address waits, and says which", () => {
    const world = new World(3, { links: linksOf(ALL, { 0: 0 }) });
    world.settle();
    world.desired = { ...world.desired, links: [...linksOf(ALL, { 0: 0 }), ...linksOf(["n1", "n3"], { 1: 1 })] };
    assert.match(world.decide().reason, /link 1 changes when every node has an address on it; n2 has none/);
  });
});

describe("cipher and hash", () => {
  test("change while no watchdog is armed", () => {
    const world = new World(3);
    world.settle();
    world.desired = { ...world.desired, cipher: "aes128" };
    world.settle();
    assert.equal(world.config.cipher, "aes128");
  });
  test("wait while one is, and other settings do not", () => {
    const world = new World(3);
    world.settle();
    world.desired = {
      ...world.desired,
      cipher: "aes128",
      tokenMilliseconds: 4000,
      cryptoBlockedBy: "a watchdog is armed",
    };
    world.decide();
    world.load();
    assert.deepEqual([world.config.cipher, world.config.tokenMilliseconds], ["aes256", 4000]);
    assert.equal(world.decide().reason, "a watchdog is armed");
    world.desired = { ...world.desired, cipher: "aes256" };
    assert.equal(world.decide().step, "Stable");
  });
});

describe("a member that does not load a change", () => {
  test("makes it revert after a while, and other changes continue", () => {
    const world = new World(3);
    world.settle();
    world.host("n2").loads = false;
    world.desired = { ...world.desired, tokenMilliseconds: 5000 };
    world.decide();
    world.load();
    assert.equal(world.decide().step, "Load");
    world.publishedForMs = LOAD_DEADLINE_MS;
    assert.deepEqual([world.decide().step, world.config.tokenMilliseconds], ["Revert", 3000]);
    world.host("n2").loads = true;
    world.load();
    assert.equal(world.decide().step, "Reverted");
    world.change("n3", { leaving: {} });
    for (let turn = 0; turn < 10; turn += 1) {
      world.decide();
      world.load();
    }
    assert.equal(votesOf(world.config).n3, undefined);
  });
  test("because it was just reset has time for it: a change that all had is not reverted", () => {
    const world = new World(3);
    world.settle();
    world.desired = { ...world.desired, tokenMilliseconds: 5000 };
    world.settle();
    world.host("n2").version = 0;
    world.publishedForMs = 600_000;
    world.returnedForMs = LOAD_DEADLINE_MS - 1;
    assert.deepEqual([world.decide().step, world.config.tokenMilliseconds], ["Load", 5000]);
    world.load();
    assert.equal(world.decide().step, "Stable");
  });
  test("because its agent is silent holds everything up, and nothing is reverted", () => {
    const world = new World(3);
    world.settle();
    world.host("n2").alive = false;
    world.desired = { ...world.desired, tokenMilliseconds: 5000 };
    world.publishedForMs = LOAD_DEADLINE_MS * 2;
    const { step, node, publish, reason } = world.decide();
    assert.deepEqual([step, node, publish], ["ChangeSettings", "n2", undefined]);
    assert.match(reason, /held, because the agent of n2 is silent/);
    world.host("n2").version = 0;
    assert.deepEqual([world.decide().step, world.published?.version], ["Load", 1]);
  });
  test("because it has no ClusterNode asks for that object", () => {
    const world = new World(3);
    world.settle();
    const observed = world.observe();
    observed.nodes.delete("n2");
    assert.match(decideRollout(world.published, world.desired, observed).reason, /^node n2 .* apply its ClusterNode/);
  });
});

describe("quorum", () => {
  test("without it nothing changes", () => {
    const world = new World(3);
    world.settle();
    for (const name of ["n2", "n3"]) Object.assign(world.host(name), { alive: false, running: false });
    world.desired = { ...world.desired, tokenMilliseconds: 5000 };
    assert.deepEqual([world.decide().step, world.published?.version], ["WaitForQuorum", 1]);
  });
  test("a missing ClusterNode is named as the cause", () => {
    const world = new World(2);
    world.settle();
    const seen = world.observe();
    const nodes = new Map([...seen.nodes].slice(0, 1));
    const { reason } = decideRollout(world.published, desired(1), { ...seen, nodes, membership: undefined });
    assert.match(reason, /node n2 does not count; if its host runs, apply its ClusterNode/);
  });
  test("an override changes only the expected votes, and is reverted", () => {
    const world = new World(3);
    world.settle();
    for (const name of ["n2", "n3"]) Object.assign(world.host(name), { alive: false, running: false });
    world.desired = { ...world.desired, override: { expectedVotes: 1 }, tokenMilliseconds: 5000 };
    world.decide();
    assert.deepEqual(
      [world.config.expectedVotes, world.config.tokenMilliseconds, world.published?.version],
      [1, 3000, 2],
    );
    world.load();
    assert.equal(world.decide().step, "Overridden");
    for (const name of ["n2", "n3"]) world.host(name).alive = true;
    world.load();
    const { override: _, ...rest } = world.desired;
    world.desired = rest;
    world.settle();
    assert.deepEqual([world.config.expectedVotes, world.config.tokenMilliseconds], [undefined, 5000]);
  });
  test("votes change by one at a time, and never all to none", () => {
    const world = new World(3);
    world.settle();
    world.change("n1", { votes: 3 });
    const before = world.history.length;
    world.settle();
    assert.deepEqual(
      world.history.slice(before).map(({ config }) => votesOf(config).n1),
      [2, 3],
    );
    for (const name of ["n1", "n2", "n3"]) world.change(name, { votes: 0 });
    for (let turn = 0; turn < 10; turn += 1) {
      world.decide();
      world.load();
    }
    assert.match(world.decide().reason, /no node would have a vote/);
    assert.equal(totalVotes(world.config), 5, "nor is it begun: the last one would be the only one with a vote");
  });
  test("a change that would cost the present nodes their quorum is blocked", () => {
    const world = new World(3);
    world.settle();
    Object.assign(world.host("n3"), { alive: false, running: false });
    world.change("n1", { votes: 0 });
    assert.match(world.decide().reason, /held, because the nodes that are there would no longer be a majority/);
  });
});

describe("a QDevice", () => {
  const device = { host: "10.6.0.99", port: 5403, algorithm: undefined, tieBreaker: "lowest", allowOddNodes: false };
  test("comes when all nodes are members, goes while a node joins, and comes back", () => {
    const world = new World(2, { qdevice: device });
    world.settle();
    assert.deepEqual(world.config.qdevice, {
      host: "10.6.0.99",
      port: 5403,
      algorithm: "ffsplit",
      tieBreaker: "lowest",
      votes: 1,
    });
    world.desired = { ...world.desired, nodes: [...world.desired.nodes, desiredNode(3), desiredNode(4)] };
    for (const name of ["n3", "n4"]) world.boot(name);
    world.steps.length = 0;
    world.settle();
    assert.deepEqual(world.steps, [
      "SuspendQDevice",
      "Join n3",
      "ChangeVotes n3",
      "Join n4",
      "ChangeVotes n4",
      "AddQDevice",
      "Stable",
    ]);
  });
  test("on an odd number of nodes is refused with the reason, unless allowed", () => {
    const world = new World(3, { qdevice: device });
    for (let turn = 0; turn < 5; turn += 1) {
      world.decide();
      world.load();
    }
    assert.match(world.decide().reason, /losing it and one node stops the cluster/);
    world.desired = { ...world.desired, qdevice: { ...device, allowOddNodes: true } };
    world.settle();
    assert.deepEqual([world.config.qdevice?.algorithm, world.config.qdevice?.votes], ["lms", 2]);
  });
  for (const [hosts, dead] of [
    [2, ["n2"]],
    [3, ["n2", "n3"]],
    [4, ["n3", "n4"]],
  ])
    test(`leaves with ${dead.length} dead of ${hosts} hosts, once they are confirmed to stay off`, () => {
      const world = new World(hosts, { qdevice: { ...device, allowOddNodes: true } });
      world.settle();
      for (const name of dead) Object.assign(world.host(name), { alive: false, running: false });
      for (const name of dead) world.change(name, { leaving: {} });
      for (const name of dead) {
        assert.equal(world.decide().publish, undefined);
        assert.ok(world.decide().reason.endsWith(`spec.detach: {confirm: ${name}}`));
        world.change(name, { leaving: { staysOff: true } });
      }
      while (world.decide().publish !== undefined) {
        world.load();
        assert.ok(world.quorate);
      }
      assert.equal(world.config.nodes.length, hosts - dead.length);
    });
  test("goes first when a running host of a pair leaves", () => {
    const world = new World(2, { qdevice: device });
    world.settle();
    world.change("n2", { leaving: {} });
    assert.equal(world.decide().step, "SuspendQDevice");
    do world.load();
    while (world.decide().publish !== undefined);
    assert.deepEqual([world.config.nodes.length, world.quorate], [1, true]);
  });
  test("is not taken out while it is what makes the rest quorate", () => {
    const world = new World(2, { qdevice: device });
    world.settle();
    Object.assign(world.host("n2"), { alive: false, running: false });
    const { qdevice: _, ...rest } = world.desired;
    world.desired = rest;
    assert.match(world.decide().reason, /held, because/);
  });
});

describe("what was published is lost", () => {
  test("it is rebuilt from the running configuration, with a higher version", () => {
    const world = new World(3);
    world.settle();
    const { config } = world;
    const seen = world.observe();
    const { publish, step } = decideRollout(undefined, world.desired, seen);
    assert.deepEqual([step, publish?.version, publish?.formed], ["Recover", 2, true]);
    assert.deepEqual(publish?.config, normalize(config));
    assert.notEqual(decideRollout(undefined, world.desired, { ...seen, wasPublished: false }).step, "Recover");
  });
  test("an older copy that was put back gets a greater version than any that runs", () => {
    const world = new World(2);
    world.settle();
    const old = world.published;
    world.desired = { ...world.desired, tokenMilliseconds: 4000 };
    world.settle();
    world.desired = { ...world.desired, tokenMilliseconds: 5000 };
    world.settle();
    world.published = old;
    world.decide();
    assert.deepEqual([world.published?.version, world.config.tokenMilliseconds], [4, 5000]);
    world.settle();
    assert.equal(world.config.tokenMilliseconds, 5000);
  });
  test("it is not rebuilt without a member that is leaving, or has no ClusterNode", () => {
    const world = new World(3);
    world.settle();
    assert.equal(decideRollout(undefined, desired(2), world.observe()).publish, undefined);
    world.change("n3", { leaving: {} });
    assert.equal(decideRollout(undefined, world.desired, world.observe()).publish?.config.nodes.length, 3);
  });
});

describe("one host reports a newer corosync.conf", () => {
  function decide(others: Partial<NodeObserved>, behindForMs = 0, changes: Partial<Desired> = {}) {
    const world = new World(3);
    world.settle();
    const config = { ...world.config, nodes: world.config.nodes.slice(0, 1) };
    const seen = world.observe();
    const nodes = new Map(
      [...seen.nodes].map(([name, node]) => [name, { ...node, config, ...(name === "n1" ? { version: 9 } : others) }]),
    );
    const { step, publish } = decideRollout(
      world.published,
      { ...world.desired, ...changes },
      { ...seen, nodes, behindForMs, publishedForMs: behindForMs },
    );
    return publish === undefined ? step : `${publish.version}: ${publish.admitted}`;
  }
  test("it is published if another host has it, no other runs corosync, or the quorum is overridden", () => {
    assert.equal(decide({ version: 8 }), "10: n1");
    assert.equal(decide({ running: false }), "10: n1");
    assert.equal(decide({ alive: false }, 0, { override: { expectedVotes: 1 } }), "10: n1");
  });
  test("otherwise it is replaced, once the others have had time to report", () => {
    assert.equal(decide({}), "Load");
    assert.equal(decide({}, LOAD_DEADLINE_MS), "10: n1,n2,n3");
    assert.equal(decide({ alive: false }, LOAD_DEADLINE_MS), "WaitForAgents");
  });
  test("another file of the published version is replaced, even without quorum", () => {
    const world = new World(2);
    world.settle();
    const { version, config } = world.published;
    const decide = (config) => {
      const seen = world.observe();
      const nodes = new Map(seen.nodes).set("n2", { ...seen.nodes.get("n2"), config, loadProblem: { version } });
      return decideRollout(world.published, world.desired, { ...seen, nodes, membership: undefined }).publish;
    };
    const replaced = decide({ ...config, nodes: config.nodes.map((node, i) => ({ ...node, votes: 1 - i })) });
    assert.deepEqual([replaced.version, replaced.config, decide(config)], [version + 1, config, undefined]);
  });

  test("of two files of one version, that of most hosts is published", () => {
    const world = new World(5);
    world.settle();
    const { version, config } = world.published;
    const other = { ...config, nodes: config.nodes.map((node, i) => ({ ...node, votes: i === 2 ? 0 : 1 })) };
    const seen = world.observe();
    const nodes = new Map(seen.nodes);
    for (const name of ["n1", "n2"]) nodes.set(name, { ...nodes.get(name), config: other, loadProblem: { version } });
    assert.deepEqual(decideRollout(world.published, world.desired, { ...seen, nodes }).publish.config, config);
  });

  test("the objects confirm one that differs only in addresses that they name", () => {
    const stepWith = (edit) => {
      const world = new World(3);
      world.settle();
      const config = { ...world.config, nodes: world.config.nodes.map(edit) };
      const seen = world.observe();
      const nodes = new Map(seen.nodes).set("n1", { ...seen.nodes.get("n1"), config, version: 9 });
      return decideRollout(world.published, { ...world.desired, links: linksOf(ALL, { 0: 9 }) }, { ...seen, nodes })
        .step;
    };
    const [{ addresses }] = linksOf(ALL, { 0: 9 });
    const withLink = (node, { address }) => ({ ...node, addresses: [...node.addresses, { link: 7, address }] });
    assert.equal(
      stepWith((node) => withLink(node, addresses.get(node.name))),
      "Recover",
    );
    assert.equal(
      stepWith((node) => withLink(node, { address: "192.0.2.1" })),
      "Load",
    );
    assert.equal(
      stepWith((node) => ({ ...withLink(node, addresses.get(node.name)), votes: 2 })),
      "Load",
    );
  });
});

describe("all hosts have lost quorum by moving to another network", () => {
  function decide(
    changes: Partial<Desired>,
    report: Partial<NodeObserved> = {},
    from: Record<number, number> = { 0: 0, 1: 1 },
  ) {
    const world = new World(3, { links: linksOf(ALL, from) });
    world.settle();
    const seen = world.observe();
    const nodes = new Map(
      [...seen.nodes].map(([name, node]) => [
        name,
        { ...node, lacksQuorum: true, links: node.linksUp, addresses: [`10.6.9.${name.slice(1)}`], ...report },
      ]),
    );
    return decideRollout(world.published, { ...world.desired, ...changes }, { ...seen, nodes, membership: undefined });
  }
  const links = linksOf(ALL, { 0: 9, 1: 1 });
  test("the message names the procedure", () =>
    assert.match(decide({}).reason, /n1 does not have 10\.6\.0\.1 .*addresses\.md/));
  test("a link is added, and nothing else changes", () => {
    const config = decide({ links, tokenMilliseconds: 5000, nodes: [{ ...desiredNode(1), votes: 3 }] }).publish?.config;
    assert.ok(config);
    assert.deepEqual(
      [networksOf(config), config.tokenMilliseconds, votesOf(config)],
      ["0=0 1=1 7=9", 3000, { n1: 1, n2: 1, n3: 1 }],
    );
  });
  test("one of eight links changes in place", () => {
    const config = decide({ links }, {}, { ...[0, 1, 2, 3, 4, 5, 6, 7] }).publish?.config;
    assert.match(`${config && networksOf(config)}`, /^0=9 1=1 .* 7=7$/);
  });
  test("nothing is published for a mistyped network, or before the hosts have the last version", () => {
    assert.equal(decide({ links: linksOf(ALL, { 0: 8 }) }).step, "WaitForQuorum");
    assert.equal(decide({ links }, { version: 0 }).step, "WaitForQuorum");
    assert.equal(decide({ links }, { links: new Map() }).step, "WaitForQuorum", "another file of that version");
  });
});

describe("in any order of events", () => {
  type Act = (world: World) => void;
  const names = fc.constantFrom(...ALL);
  const acts: fc.Arbitrary<Act> = fc.oneof(
    names.map(
      (name): Act =>
        (world) => {
          if (world.desired.nodes.some((node) => node.name === name)) return;
          world.desired = { ...world.desired, nodes: [...world.desired.nodes, desiredNode(Number(name.slice(1)))] };
          if (!world.hosts.has(name)) world.boot(name);
        },
    ),
    names.map(
      (name): Act =>
        (world) =>
          world.change(name, { leaving: {} }),
    ),
    fc.tuple(names, fc.integer({ min: 0, max: 3 })).map(
      ([name, votes]): Act =>
        (world) =>
          world.change(name, { votes }),
    ),
    fc.constantFrom<Record<number, number>>({ 0: 0, 1: 1 }, { 0: 0 }, { 0: 9, 1: 1 }, { 1: 1 }, { 0: 9 }).map(
      (networks): Act =>
        (world) => {
          world.desired = { ...world.desired, links: linksOf(ALL, networks) };
        },
    ),
    fc.integer({ min: 1, max: 9 }).map(
      (n): Act =>
        (world) => {
          world.desired = { ...world.desired, tokenMilliseconds: n * 1000 };
        },
    ),
    fc.tuple(names, fc.boolean()).map(
      ([name, alive]): Act =>
        (world) => {
          const host = world.hosts.get(name);
          // A host that dies takes its corosync along; one that comes back loads before it starts.
          if (host) Object.assign(host, alive ? { alive } : { alive, running: false });
        },
    ),
    fc.tuple(names, fc.boolean()).map(
      ([name, loads]): Act =>
        (world) => {
          const host = world.hosts.get(name);
          if (host) host.loads = loads;
        },
    ),
    fc.constant<Act>((world) => {
      world.publishedForMs += LOAD_DEADLINE_MS;
    }),
    fc.constant<Act>((world) => world.load()),
    fc.constant<Act>((world) => {
      world.decide();
    }),
  );

  test("versions grow by one, consecutive majorities overlap, a common link remains, and the cluster converges", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 4 }), fc.array(acts, { maxLength: 60, size: "max" }), (nodes, sequence) => {
        const world = new World(nodes);
        world.settle();
        for (const act of sequence) {
          const before = world.published;
          const lagging = [...world.hosts].filter(
            ([name, host]) => before?.admitted.includes(name) && host.running && host.version !== before.version,
          );
          const wasQuorate = world.quorate;
          act(world);
          const after = world.published;
          if (before === undefined || after === undefined || before === after) continue;
          checkStep(before, after);
          const reverts = after.refused !== undefined && before.refused === undefined;
          if (after.version !== before.version && !reverts)
            assert.deepEqual(lagging, [], "changed while a member lagged");
          if (after.version !== before.version && !reverts)
            assert.ok(wasQuorate && world.quorate, "changed without quorum, or to none");
        }
        converge(world);
      }),
      { numRuns: 500 },
    );
  });

  function checkStep(before: Published, after: Published): void {
    assert.ok(after.version - before.version <= 1 && after.version >= before.version);
    if (after.version === before.version) assert.deepEqual(after.config, before.config);
    const [a, b] = [votesOf(before.config), votesOf(after.config)];
    const changed = [...new Set([...Object.keys(a), ...Object.keys(b)])].map((name) =>
      Math.abs((a[name] ?? 0) - (b[name] ?? 0)),
    );
    assert.ok(changed.reduce((sum, one) => sum + one, 0) <= 1, `votes ${JSON.stringify(a)} -> ${JSON.stringify(b)}`);
    const gone = before.config.nodes.filter(({ name }) => !after.config.nodes.some((node) => node.name === name));
    for (const { name, votes } of gone)
      assert.ok(votes === 0 && !before.admitted.includes(name), `${name} was dropped with a vote or running`);
    const isKept = (node: CorosyncConfig["nodes"][number]) =>
      node.addresses.some(({ link, address }) =>
        after.config.nodes.some(
          ({ name, addresses }) =>
            name === node.name && addresses.some((one) => one.link === link && one.address === address),
        ),
      );
    for (const node of before.config.nodes.filter((one) => !gone.includes(one)))
      assert.ok(isKept(node), `${node.name} kept no link`);
    for (const name of after.admitted)
      assert.ok(
        before.config.nodes.some((node) => node.name === name),
        `${name} starts before the members know it`,
      );
  }

  /** Repairs all faults, after which the cluster must reach the desired state. */
  function converge(world: World): void {
    const nodes = world.desired.nodes.map((node) =>
      node.leaving ? node : { ...node, votes: Math.max(1, node.votes) },
    );
    world.desired = {
      ...world.desired,
      nodes: nodes.some(({ leaving }) => leaving === undefined) ? nodes : [...nodes, desiredNode(9)],
      links: linksOf([...ALL, "n9"], { 0: 0, 1: 1 }),
    };
    for (const { name } of world.desired.nodes) if (!world.hosts.has(name)) world.boot(name);
    for (const host of world.hosts.values()) Object.assign(host, { alive: true, loads: true });
    world.load();
    world.publishedForMs = 1_000_000;
    world.settle();
    const staying = world.desired.nodes.filter(({ leaving }) => leaving === undefined);
    assert.deepEqual(
      votesOf(world.config),
      Object.fromEntries(staying.sort((a, b) => a.nodeId - b.nodeId).map(({ name, votes }) => [name, votes])),
    );
    assert.equal(networksOf(world.config), "0=0 1=1");
    assert.equal(world.config.tokenMilliseconds, world.desired.tokenMilliseconds);
  }
});
