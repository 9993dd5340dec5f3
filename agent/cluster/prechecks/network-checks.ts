/** Checks the network between this host and the others, before this host joins the corosync cluster. Pure. */
import type { Precheck } from "../../../crds/index.ts";
import { bestSample, isFresh } from "./contact.ts";
import type { PathContact } from "./probes.ts";

/** How long probes on a link may stay unanswered before the Ports check fails. A reply takes under a second. */
const PATIENCE_MS = 5_000;
/** Corosync recommends a round-trip time below this. */
const QUICK_MS = 5;
/**
 * A host with this round-trip time may not join a cluster of more than `FEW_NODES` nodes. Corosync's token visits every
 * node in turn, so their latencies add up.
 */
const SLOW_MS = 10;
const FEW_NODES = 3;
/** The round trips to measure before a link may count as slow, since a busy host delays single packets. */
const ENOUGH_SAMPLES = 8;
/** The clock offset that causes a warning. Synchronized clocks never differ this much. */
const CLOCK_OFF_MS = 1_000;
/** The clock offset between hosts that fails TimeInSync. It would distort replica ages, log times and schedules. */
const CLOCK_WRONG_MS = 10_000;

/**
 * Judges ports, MTU, latency and clock offset from the probe results. @param nodes the cluster's size with this host
 */
export function networkChecks(contacts: readonly PathContact[], nodes: number, now: number): Precheck[] {
  const working = contacts.filter((one) => isOpen(one, now));
  return [
    ports(contacts, now),
    ...(working.length === 0 ? [] : [packetSize(working, now), roundTripTime(working, nodes), timeInSync(working)]),
  ];
}

/** A failed Ports check that stands in until the probes have a result, so that no host joins corosync unchecked. */
export function notTestedYet(why: string): Precheck {
  return { name: "Ports", passed: false, reason: "Pending", message: why };
}

function ports(contacts: readonly PathContact[], now: number): Precheck {
  const closed = contacts.filter((one) => !isOpen(one, now));
  const isWaiting = ({ contact }: PathContact) => now - contact.since < PATIENCE_MS;
  const bad = closed.filter((one) => one.path.isNeeded && !isWaiting(one));
  const silent = names(bad.filter(({ path }) => path.isSilent));
  if (silent !== "") {
    const message = `the agent of ${silent} is unreachable, and the port test needs it; bring it back, or remove the node`;
    return { name: "Ports", passed: false, reason: "AgentLost", message };
  }
  const [problem] = bad.flatMap((one) => one.problem ?? []);
  if (problem !== undefined) return { name: "Ports", passed: false, reason: "NotTested", message: problem };
  if (bad.length > 0) {
    const found = [...new Set(bad.map(({ path }) => path.link))].flatMap((link) => closedOn(link, bad, now));
    const message = `${found.join("; ").slice(0, 800)}: open the port in the firewalls of both hosts, and on the path between them, in both directions`;
    return { name: "Ports", passed: false, reason: "Closed", message };
  }
  const waiting = closed.filter(isWaiting);
  if (waiting.length > 0) return notTestedYet(`the ports of corosync are being tested with ${names(waiting)}`);
  return { name: "Ports", passed: true, reason: "Open" };
}

/** One error message for each direction in which a corosync link's UDP port is blocked. */
function closedOn(link: number, bad: readonly PathContact[], now: number): string[] {
  const here = bad.filter(({ path }) => path.link === link);
  const port = `UDP ${here[0]?.path.port} (link ${link})`;
  const noInbound = here.filter(({ contact }) => !isFresh(contact.heard?.at, now));
  const noOutbound = here.filter((one) => !noInbound.includes(one));
  return [
    ...(noInbound.length === 0 ? [] : [`nothing from ${names(noInbound)} arrives at ${port} of this host`]),
    ...(noOutbound.length === 0 ? [] : [`nothing from this host arrives at ${port} of ${names(noOutbound)}`]),
  ];
}

function packetSize(working: readonly PathContact[], now: number): Precheck {
  const name = "PacketSize";
  const small = working.filter(
    ({ contact }) => !isFresh(contact.fullHeardAt, now) || !isFresh(contact.fullArrivedAt, now),
  );
  const [first] = small;
  if (first === undefined) return { name, passed: true, reason: "FullPackets" };
  const { link } = first.path;
  const peers = names(small.filter(({ path }) => path.link === link));
  if (small.some(({ contact }) => now - contact.since < PATIENCE_MS))
    return { name, passed: false, reason: "Pending", message: `full packets are being tested with ${peers}` };
  const message =
    `small packets arrive between this host and ${peers} over link ${link}, and full ones are lost: give the interfaces of the link, and all ` +
    "switches between them, one MTU";
  return { name, passed: false, reason: "FullPacketsLost", message };
}

function roundTripTime(working: readonly PathContact[], nodes: number): Precheck {
  const name = "RoundTripTime";
  // Round the latency down to a multiple of QUICK_MS, so that the status does not change with every measurement.
  const step = (ms = 0) => Math.floor(ms / QUICK_MS) * QUICK_MS;
  const times = working.map((one) => ({ ms: step(bestSample(one.contact)?.roundTripMs), ...one.path }));
  const { ms, peer, link } = times.reduce((worst, each) => (each.ms > worst.ms ? each : worst));
  if (ms < QUICK_MS) return { name, passed: true, reason: "Quick" };
  if (working.some(({ contact }) => contact.samples.length < ENOUGH_SAMPLES))
    return { name, passed: false, reason: "Pending", message: `the latency to ${peer} is being measured` };
  const found = `a packet to ${peer} and back takes ${ms} ms or more over link ${link}`;
  if (ms < SLOW_MS || nodes <= FEW_NODES)
    return { name, passed: true, reason: "Slow", message: `${found}; corosync works best below ${QUICK_MS} ms` };
  const message = `${found}; with more than ${FEW_NODES} nodes it must be less than ${SLOW_MS} ms: use a faster network, or set spec.ignorePrechecks`;
  return { name, passed: false, reason: "TooSlow", message };
}

/** Checks this host's wall clock. It counts as wrong if it differs from that of more than half of the other hosts. */
function timeInSync(working: readonly PathContact[]): Precheck {
  const name = "TimeInSync";
  const clocks = new Map(working.map((one) => [one.path.peer, bestSample(one.contact)?.aheadMs ?? 0]));
  const beyond = (limitMs: number) => [...clocks].filter(([, aheadMs]) => Math.abs(aheadMs) >= limitMs);
  const isWrong = (others: readonly unknown[]) => others.length * 2 > clocks.size;
  const off = beyond(CLOCK_OFF_MS);
  const [first] = off;
  if (first === undefined || !isWrong(off)) return { name, passed: true, reason: "InSync" };
  const [peer, aheadMs] = first;
  const difference = `${Math.round(Math.abs(aheadMs) / 1000)} s ${aheadMs > 0 ? "behind" : "ahead of"}`;
  const message = `the clock of this host is ${difference} that of ${peer}; let both follow one time server, for example with chrony`;
  const passed = !isWrong(beyond(CLOCK_WRONG_MS));
  return { name, passed, reason: passed ? "ClockOff" : "ClockWrong", message };
}

function isOpen({ contact }: PathContact, now: number): boolean {
  return isFresh(contact.heard?.at, now) && isFresh(contact.arrivedAt, now);
}

function names(contacts: readonly PathContact[]): string {
  return [...new Set(contacts.map(({ path }) => path.peer))].join(", ");
}
