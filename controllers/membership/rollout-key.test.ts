import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { fc } from "../../lib/testing/properties.ts";
import { decideRollout } from "./rollout.ts";
import { REPLACE_DEADLINE_MS } from "./rollout-key.ts";
import { type Desired, type NodeObserved, type Published, REFUSED_FOR_MS } from "./rollout-types.ts";

interface Host {
  agent: boolean;
  /** Its agent can write the file. */
  writes: boolean;
  running: boolean;
  version: number;
  file: string;
  /** The last order that its agent has followed. */
  revision: number;
  /** File and order, as its agent reported them last. */
  reported: { file: string; revision: number };
  /** The key that its corosync runs with. Only hosts with the same key can communicate. */
  key: string;
}

const NAMES = ["n1", "n2", "n3"];
const addresses = new Map(NAMES.map((name) => [name, { address: `10.6.0.${name.slice(1)}` }]));

/** Three hosts that run with the key `old`, and the controller that rotates it to `new`. */
class World {
  readonly hosts = new Map(NAMES.map((name) => [name, makeHost()]));
  readonly desired: Desired = {
    clusterName: "lab",
    cipher: "aes256",
    hash: "sha256",
    tokenMilliseconds: 3000,
    tokenCoefficientMilliseconds: 125,
    realtime: true,
    links: [{ number: 0, priority: 1, addresses }],
    nodes: NAMES.map((name, n) => ({ name, nodeId: n + 1, votes: 1 })),
    key: { generation: 2, next: "new" },
  };
  published: Published;
  publishedForMs = 0;

  constructor(changes: Partial<Published["config"]> = {}) {
    const nodes = this.desired.nodes.map(({ name, nodeId, votes }) => {
      return { name, nodeId, votes, addresses: [{ link: 0, address: addresses.get(name)?.address ?? "" }] };
    });
    const { clusterName, cipher, hash, tokenMilliseconds, tokenCoefficientMilliseconds, realtime } = this.desired;
    const settings = { clusterName, cipher, hash, tokenMilliseconds, tokenCoefficientMilliseconds, realtime };
    const config = { ...settings, links: [{ number: 0, priority: 1 }], nodes, ...changes };
    this.published = {
      version: 1,
      config,
      admitted: NAMES,
      formed: true,
      key: { fingerprint: "old", revision: 1, generation: 1 },
    };
  }

  host(name: string): Host {
    const host = this.hosts.get(name);
    assert.ok(host);
    return host;
  }

  /** The hosts that can communicate and form a majority. */
  get ring(): string[] {
    const running = NAMES.filter((name) => this.host(name).running);
    const rings = ["old", "new"].map((key) => running.filter((name) => this.host(name).key === key));
    return rings.find((names) => names.length >= 2) ?? [];
  }

  decide() {
    const nodes = new Map<string, NodeObserved>();
    for (const [name, { agent, running, version, reported }] of this.hosts)
      nodes.set(name, {
        alive: agent,
        running,
        version,
        keyFingerprint: reported.file,
        keyRevision: reported.revision,
        linksUp: new Map(),
      });
    const { ring, publishedForMs } = this;
    const decision = decideRollout(this.published, this.desired, {
      nodes,
      membership: ring.length === 0 ? undefined : new Set(ring.map((name) => Number(name.slice(1)))),
      publishedForMs,
      behindForMs: 0,
      agentsForMs: 60_000,
      declaredForMs: 60_000,
    });
    if (decision.publish !== undefined) {
      this.published = decision.publish;
      this.publishedForMs = 0;
    }
    return decision;
  }

  /** The agent follows what is published, as `agent/cluster/corosync/replace-key.ts` and `config-file.ts` do. */
  follow(name: string): void {
    const host = this.host(name);
    const { version, key } = this.published;
    assert.ok(key);
    if (!host.agent) return;
    const isAlone = !this.ring.includes(name);
    const wasAway = isAlone && host.version < (key.configVersion ?? 0);
    if (host.writes && (host.file === key.replaces || wasAway)) host.file = key.fingerprint;
    host.revision = key.revision;
    if (!host.running) Object.assign(host, { running: true, version, key: host.file });
    else if (host.version < version && key.replaces === undefined && host.file === key.fingerprint) {
      for (const member of isAlone ? [name] : this.ring) this.host(member).key = this.host(member).file;
      host.version = version;
    }
  }

  report(name: string): void {
    const host = this.host(name);
    if (host.agent) host.reported = { file: host.file, revision: host.revision };
  }

  /** All agents and the controller, in turn. */
  settle(): void {
    for (let turn = 0; turn < 60; turn += 1) {
      for (const name of NAMES) this.follow(name);
      for (const name of NAMES) this.report(name);
      if (this.decide().step === "Stable") return;
      this.publishedForMs += 60_000;
    }
    assert.fail(`it does not settle: ${JSON.stringify([this.published.key, ...this.hosts])}`);
  }
}

function makeHost(): Host {
  return {
    agent: true,
    writes: true,
    running: true,
    version: 1,
    file: "old",
    revision: 1,
    reported: { file: "old", revision: 1 },
    key: "old",
  };
}

describe("a key is rotated", () => {
  test("all hosts replace the file, then one version of the configuration has it loaded", () => {
    const world = new World();
    assert.deepEqual(world.decide().publish?.key, {
      fingerprint: "new",
      revision: 2,
      generation: 1,
      rotatesTo: 2,
      replaces: "old",
    });
    assert.equal(world.published.version, 1, "nothing is reloaded for it");
    for (const name of NAMES) {
      assert.equal(world.decide().publish, undefined, `${name} has not reported it`);
      world.follow(name);
      world.report(name);
    }
    world.decide();
    assert.deepEqual(world.published.key, { fingerprint: "new", revision: 2, generation: 2, configVersion: 2 });
    world.settle();
    assert.deepEqual(
      NAMES.map((name) => world.host(name).key),
      ["new", "new", "new"],
    );
    assert.equal(world.published.version, 2);
  });

  test("not before every member can take part, and it says who cannot", () => {
    const reasons: [Partial<Host>, RegExp][] = [
      [{ agent: false }, /the agent of n3 is silent, but its corosync is a member/],
      [{ running: false }, /corosync of n3 is not a member/],
      [{ reported: { file: "another", revision: 1 } }, /n3 has another key/],
    ];
    for (const [state, reason] of reasons) {
      const world = new World();
      Object.assign(world.host("n3"), state);
      const decision = world.decide();
      assert.deepEqual([decision.step, decision.node, decision.publish], ["RotateKey", "n3", undefined]);
      assert.match(decision.reason, reason);
    }
    const world = new World();
    Object.assign(world.desired, { key: { generation: 2 } });
    assert.match(world.decide().reason, /a new key is being made/);
  });

  test("without a host that is off, which gets the key when it is back", () => {
    const world = new World();
    Object.assign(world.host("n3"), { agent: false, running: false });
    world.settle();
    assert.deepEqual([world.published.key?.fingerprint, world.host("n3").file], ["new", "old"]);
    // Its corosync starts with the host, before its agent.
    Object.assign(world.host("n3"), { running: true });
    assert.deepEqual(world.ring, ["n1", "n2"]);
    world.host("n3").agent = true;
    world.settle();
    assert.deepEqual(world.ring, NAMES);
  });

  test("with a QDevice only when all are members: the host that is back could get its vote", () => {
    const qdevice = { host: "10.1.0.1", port: 5403, algorithm: "ffsplit", tieBreaker: "lowest", votes: 1 } as const;
    const world = new World({ qdevice });
    Object.assign(world.desired, { qdevice: { ...qdevice, allowOddNodes: true } });
    Object.assign(world.host("n3"), { agent: false, running: false });
    const { reason, publish } = world.decide();
    assert.match(reason, /n3 is unreachable, and with a QDevice all nodes must be members/);
    assert.equal(publish, undefined);

    Object.assign(world.host("n3"), { agent: true, running: true });
    world.decide();
    Object.assign(world.host("n3"), { agent: false, running: false });
    for (const name of NAMES) world.follow(name);
    for (const name of NAMES) world.report(name);
    world.publishedForMs = REPLACE_DEADLINE_MS;
    assert.match(world.decide().reason, /n3 has not replaced .*; all hosts take the former key back/);
  });

  test("back, when a host does not replace its file in time; then again after a while", () => {
    const world = new World();
    world.host("n3").writes = false;
    world.decide();
    for (const name of NAMES) world.follow(name);
    for (const name of NAMES) world.report(name);
    world.publishedForMs = REPLACE_DEADLINE_MS;
    assert.match(world.decide().reason, /n3 has not replaced .*; all hosts take the former key back/);
    for (const name of NAMES) world.follow(name);
    for (const name of NAMES) world.report(name);
    world.decide();
    for (const name of NAMES) world.follow(name);
    const { reason, publish } = world.decide();
    assert.match(reason, /the key was not rotated: n3 has not replaced .*; it is tried again in 10 min/);
    assert.equal(publish, undefined);
    assert.deepEqual(
      NAMES.map((name) => [world.host(name).file, world.host(name).key]),
      [
        ["old", "old"],
        ["old", "old"],
        ["old", "old"],
      ],
    );
    world.host("n3").writes = true;
    world.publishedForMs = REFUSED_FOR_MS;
    world.settle();
    assert.equal(world.host("n1").key, "new");
  });
});

test("in any order of reports, restarts and silent agents, no reload partitions the members, and all end with one key", async () => {
  const name = fc.constantFrom(...NAMES);
  const event = fc.oneof(
    fc.record({ what: fc.constant("decide" as const), name }),
    fc.record({ what: fc.constantFrom("follow" as const, "report" as const), name }),
    fc.record({ what: fc.constantFrom("restart" as const, "power" as const, "agent" as const, "time" as const), name }),
  );
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 60 }), (events) => {
      const world = new World();
      for (const { what, name } of events) {
        const before = world.ring;
        const host = world.host(name);
        if (what === "decide") world.decide();
        if (what === "follow") world.follow(name);
        if (what === "report") world.report(name);
        if (what === "time") world.publishedForMs += 4000;
        if (what === "agent") host.agent = !host.agent;
        if (what === "power") Object.assign(host, { running: !host.running, agent: !host.running, key: host.file });
        else if (what === "restart") host.key = host.file;
        else
          assert.ok(
            before.every((member) => world.ring.includes(member)),
            `${what} ${name} parted ${before}`,
          );
      }
      for (const host of world.hosts.values()) {
        if (!host.running) host.key = host.file;
        Object.assign(host, { running: true, agent: true });
      }
      world.publishedForMs = REFUSED_FOR_MS;
      world.settle();
      assert.deepEqual(world.ring, NAMES);
    }),
    { numRuns: 5000 },
  );
});
