import assert from "node:assert/strict";
import { test } from "node:test";
import type { Contact } from "./contact.ts";
import { networkChecks } from "./network-checks.ts";
import type { PathContact } from "./probes.ts";

const NOW = 60_000;

/** A path to a host that works since a minute, apart from what is given. */
function way(peer: string, change: Partial<Contact> = {}, path: Partial<PathContact["path"]> = {}): PathContact {
  const link = path.link ?? 0;
  return {
    path: {
      peer,
      peerUid: peer,
      ownUid: "n9",
      link,
      port: 5405 + link,
      local: "10.6.0.9",
      remote: "10.6.0.1",
      isNeeded: true,
      isSilent: false,
      ...path,
    },
    contact: {
      since: 0,
      heard: { at: NOW, sentAt: 0 },
      fullHeardAt: NOW,
      arrivedAt: NOW,
      fullArrivedAt: NOW,
      samples: samples(0.3, 0),
      ...change,
    },
  };
}
const samples = (roundTripMs: number, aheadMs: number) => Array(8).fill({ roundTripMs, aheadMs }) as Contact["samples"];
const DEAF = { heard: undefined, arrivedAt: undefined } as unknown as Partial<Contact>;

/** As `Ports: true Open`, without the checks that passed without a word. */
function found(contacts: readonly PathContact[], nodes = 4): string[] {
  return networkChecks(contacts, nodes, NOW)
    .filter(({ passed, message }) => !passed || message !== undefined)
    .map(({ name, passed, reason, message }) => `${name} ${passed} ${reason}: ${message}`);
}

test("a host that is alone, or reaches all others, passes", () => {
  assert.deepEqual(found([]), []);
  assert.deepEqual(found([way("n1"), way("n2")]), []);
});

test("each way that is closed is named, by link and host", () => {
  const quiet = { arrivedAt: NOW - 10_000 };
  const contacts = [way("n1", DEAF), way("n2", DEAF), way("n1", quiet, { link: 1 }), way("n2", {}, { link: 1 })];
  const [ports = ""] = found(contacts);
  assert.match(ports, /^Ports false Closed: nothing from n1, n2 arrives at UDP 5405 \(link 0\) of this host; /);
  assert.match(ports, /; nothing from this host arrives at UDP 5406 \(link 1\) of n1: open the port in the firewalls/);
});

test("nothing is called closed before packets could have come, and the host waits", () => {
  assert.deepEqual(found([way("n1", { ...DEAF, since: NOW - 1_000 })]), [
    "Ports false Pending: the ports of corosync are being tested with n1",
  ]);
});

test("a host that cannot join itself is waited for, and then does not keep this one from joining", () => {
  const unknown = { isNeeded: false };
  assert.match(found([way("n1", { ...DEAF, since: NOW - 1_000 }, unknown)]).join(), /^Ports false Pending/);
  assert.deepEqual(found([way("n1", DEAF, unknown)]), []);
});

test("a member whose agent is silent, and a port that cannot be opened, are told as such", () => {
  assert.match(found([way("n1", DEAF, { isSilent: true })]).join(), /AgentLost: the agent of n1 is unreachable/);
  const problem = "UDP 5405 from 10.6.0.9 to 10.6.0.1 cannot be used: socket: EPERM";
  assert.deepEqual(found([{ ...way("n1", DEAF), problem }]), [`Ports false NotTested: ${problem}`]);
});

test("full packets that are lost, in one direction or both", () => {
  for (const lost of [{ fullHeardAt: 0 }, { fullArrivedAt: 0 }])
    assert.match(
      found([way("n1"), way("n2", lost, { link: 1 })]).join(),
      /^PacketSize false FullPacketsLost: small packets arrive between this host and n2 over link 1/,
    );
  assert.match(found([way("n1", { fullHeardAt: 0, since: NOW - 1_000 })]).join(), /^PacketSize false Pending/);
});

test("a slow network: a warning from 5 ms on, refused from 10 ms on with more than three nodes", () => {
  const by = (ms: number, nodes: number) => found([way("n1"), way("n2", { samples: samples(ms, 0) })], nodes).join();
  assert.equal(by(4.9, 9), "");
  assert.match(by(7, 9), /^RoundTripTime true Slow: a packet to n2 and back takes 5 ms or more over link 0/);
  assert.match(by(14, 3), /^RoundTripTime true Slow/);
  assert.match(by(14, 4), /^RoundTripTime false TooSlow: .* 10 ms or more .* less than 10 ms/);
  const [one] = samples(14, 0);
  assert.match(found([way("n1", { samples: one ? [one] : [] })]).join(), /^RoundTripTime false Pending/);
});

test("a clock that differs: a warning from 1 s on, refused from 10 s on, and only where the clock of this host is the odd one", () => {
  const by = (...aheadMs: number[]) =>
    found(aheadMs.map((ms, index) => way(`n${index + 1}`, { samples: samples(0.3, ms) }))).join();
  assert.equal(by(900), "");
  assert.match(by(2_600), /^TimeInSync true ClockOff: the clock of this host is 3 s behind that of n1/);
  assert.match(
    by(-60_000, -60_000),
    /^TimeInSync false ClockWrong: the clock of this host is 60 s ahead of that of n1/,
  );
  assert.equal(by(0, 60_000), "", "n1 agrees with this host, so n2 is wrong");
});
