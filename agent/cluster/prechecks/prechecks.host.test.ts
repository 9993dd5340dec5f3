import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { after, afterEach, before as beforeAll, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import type { Precheck } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { openSharedPort } from "../../host/shared-port.ts";
import { readQuorum } from "../corosync/quorum.ts";
import { makeRing, type Ring, type RingNode, ringUnavailable, until } from "../corosync/testing/ring.ts";
import { FRESH_MS } from "./contact.ts";
import type { Path } from "./paths.ts";

const PROBER = fileURLToPath(new URL("./testing/prober.ts", import.meta.url));
const TRAFFIC = fileURLToPath(new URL("../corosync/testing/traffic.ts", import.meta.url));
const MEMBERS = [1, 2, 3];
const NEW = 4;

/** What corosync counts when something goes wrong in its ring. */
const TROUBLE =
  /^stats\.(srp\.(mcast_retx|\w+_entered|\w+_lost|\w+_timeout|rx_msg_dropped)|knet\.\S+\.down_count) .*/gm;

/** Agents of three members whose corosync is busy, and of a host that is to join. The tests are one story, in order. */
describe("the network is tested on the ports of a running corosync", { skip: ringUnavailable() }, () => {
  let ring: Ring;
  let members: RingNode[];
  let joining: RingNode;
  let found: readonly Precheck[] = [];
  let before: string[] | undefined;
  const ends: (() => void)[] = [];

  beforeAll(async () => {
    // The default of clusters. A busy machine loses a shorter token, which would count as trouble.
    ring = await makeRing({ tokenMilliseconds: 3000 });
    for (const id of [...MEMBERS, NEW]) {
      const { host } = await ring.addNode();
      await host.run("ip", ["address", "add", `${addressOf(id, 1)}/64`, "dev", "eth1", "nodad"], { timeoutMs: 60_000 });
    }
    members = ring.nodes.slice(0, MEMBERS.length);
    joining = ring.nodes[NEW - 1] as RingNode;
    for (const node of members) {
      await node.configure(ring.config(1, MEMBERS));
      node.start();
    }
    await until("the members are a ring", async () => {
      const all = await Promise.all(members.map(({ host }) => readQuorum(host, { timeoutMs: 60_000 })));
      return all.every((quorum) => quorum.state === "Running" && quorum.votes.total === MEMBERS.length);
    });
    inNode(members[0] as RingNode, TRAFFIC);
    before = await trouble();
  });
  afterEach(async () => {
    for (const node of ring.nodes) await nft(node);
    joining.largestPacket(1500, 1);
  });
  after(async () => {
    for (const end of ends) end();
    await ring?.[Symbol.asyncDispose]();
  });

  /** Runs a program of this folder until the end of the tests. */
  function inNode({ pid }: RingNode, program: string, ...args: string[]): ChildProcess {
    const namespaces = ["--mount", "--uts", "--net", "--ipc"];
    const command = [...namespaces, process.execPath, "--disable-warning=ExperimentalWarning", program, ...args];
    const child = spawn("nsenter", ["--target", String(pid), ...command], { stdio: ["pipe", "pipe", "inherit"] });
    ends.push(() => child.stdin.end());
    return child;
  }
  /** Begins what the agent of a node does with the others. */
  function probe(node: RingNode, peers: readonly number[], onFound: (checks: Precheck[]) => void): void {
    const paths = peers.flatMap((peer) => [0, 1].map((link) => path(node.id, peer, link)));
    const { stdout } = inNode(node, PROBER, JSON.stringify(paths), String(ring.nodes.length));
    if (stdout !== null) createInterface(stdout).on("line", (line) => onFound(JSON.parse(line) as Precheck[]));
  }
  const nft = (node: RingNode, ...rules: string[]) =>
    node.host.run("nft", ["-f", "-"], { timeoutMs: 60_000, input: ["flush ruleset", ...rules].join("\n") });
  const chain = (hook: "input" | "output", ...rules: string[]) =>
    ["table inet t {", "chain c {", `type filter hook ${hook} priority 0`, ...rules, "}", "}"].join("\n");
  const check = (name: string) => found.find((each) => each.name === name);
  const allPass = () => found.length === 4 && found.every(({ passed }) => passed);
  const says = async (name: string, message: RegExp) => {
    await until(
      `${name} says ${message}`,
      async () => message.test(check(name)?.message ?? ""),
      () => JSON.stringify(found),
    );
    assert.equal(check(name)?.passed, false);
  };
  const isWell = () =>
    until(
      "all checks pass",
      async () => allPass(),
      () => JSON.stringify(found),
    );
  async function trouble(): Promise<string[]> {
    const counts = members.map(({ host }) => host.run("corosync-cmapctl", ["-m", "stats"], { timeoutMs: 60_000 }));
    return (await Promise.all(counts)).flatMap(({ stdout }) => stdout.match(TROUBLE) ?? []);
  }

  test("all is well", async (t) => {
    for (const node of members) probe(node, [NEW], () => undefined);
    probe(joining, MEMBERS, (checks) => {
      found = checks;
    });
    await until("the agents have begun", async () => found.length > 0);
    t.diagnostic(`known after ${Math.round(await isWell())} ms`);
    const reasons = "Ports Open, PacketSize FullPackets, RoundTripTime Quick, TimeInSync InSync";
    const said = () => found.map(({ name, reason }) => `${name} ${reason}`).join(", ");
    await until(reasons, async () => said() === reasons, said);
  });

  test("a firewall that lets in only what is in order lets the packets in", async () => {
    const rules = ["ct state invalid drop", "udp dport 5405-5412 accept", "meta l4proto udp drop"];
    for (const node of [...members, joining]) await nft(node, chain("input", ...rules));
    // For longer than an earlier packet counts.
    await systemClock.sleep(FRESH_MS + 1000);
    assert.ok(allPass(), JSON.stringify(found));
  });

  test("an address that this host does not have is told as such", () => {
    const ends = { local: "192.0.2.1", remote: "192.0.2.2", port: 5405 };
    const message = /^UDP 5405 cannot be used from 192\.0\.2\.1 to 192\.0\.2\.2: bind: EADDRNOTAVAIL .*; check the/;
    assert.throws(() => openSharedPort(ends), { reason: "PortNotOpened", message });
  });

  test("a port that is closed for what comes to the host", async () => {
    await nft(joining, chain("input", "udp dport 5405 drop"));
    await says("Ports", /^nothing from n1, n2, n3 arrives at UDP 5405 \(link 0\) of this host: open the port/);
    await nft(joining);
    await isWell();
  });

  test("a port that is closed for what the host sends", async () => {
    await nft(joining, chain("output", "udp dport 5406 drop"));
    await says("Ports", /^nothing from this host arrives at UDP 5406 \(link 1\) of n1, n2, n3: open the port/);
    await nft(joining);
    await isWell();
  });

  test("a port that one member has closed", async () => {
    await nft(members[1] as RingNode, chain("input", "ip saddr 10.9.0.4 udp dport 5405 reject"));
    await says("Ports", /^nothing from this host arrives at UDP 5405 \(link 0\) of n2: open the port/);
    await nft(members[1] as RingNode);
    await isWell();
  });

  test("a switch that drops full packets", async () => {
    joining.largestPacket(1400, 1);
    await says("PacketSize", /between this host and n1, n2, n3 over link 1, and full ones are lost/);
    assert.equal(check("Ports")?.passed, true);
    joining.largestPacket(1500, 1);
    await isWell();
  });

  test("the ring of the members has not noticed", async () => {
    assert.ok(before !== undefined && before.length > MEMBERS.length);
    assert.deepEqual(await trouble(), before);
    for (const member of members) assert.doesNotMatch(member.log(), /10\.9\.0\.4/);
  });
});

function path(from: number, to: number, link: number): Path {
  return {
    peer: `n${to}`,
    peerUid: `uid-${to}`,
    ownUid: `uid-${from}`,
    link,
    port: 5405 + link,
    local: addressOf(from, link),
    remote: addressOf(to, link),
    isNeeded: true,
    isSilent: false,
  };
}

/** On link 0, corosync has the port of this address. Link 1 is tested with IPv6. */
function addressOf(node: number, link: number): string {
  return link === 0 ? `10.9.0.${node}` : `fd09::${node}`;
}
