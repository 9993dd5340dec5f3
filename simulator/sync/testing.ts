/** Test helpers that simulate faults in a cluster whose one guest is replicated synchronously from node1 to node2. */
import assert from "node:assert/strict";
import type { SimEvent } from "../recorder.ts";
import { type Op, parseScenario } from "../scenario.ts";
import { untilViolation } from "../testing/runs.ts";

export const service = "m100";
export const power = (node: string, on = false): Op => ({ op: "node.power", node, on });
export const link = (up: boolean): Op => ({ op: "transfer.link", node: "node2", up });
export const api = (up: boolean, more = {}): Op => ({ op: "api.reach", up, alone: true, ...more });
export const pool = (op: string, node: string, more = {}): Op => ({ op: `pool.${op}`, node, ...more });
export const drain = (node: string): Op => ({ op: "maintenance", node, enable: true });
export const deleteJob = { op: "job.delete", service, target: "node2" };
export const of = (events: readonly SimEvent[], kind: string): SimEvent[] =>
  events.filter((event) => event.kind === kind);
export const violations = (events: readonly SimEvent[]): SimEvent[] =>
  events.filter((event) => event.class === "violation" && event.because === undefined);

export async function play(
  steps: Readonly<Record<number, Op | Op[]>>,
  until: number,
  { synchronous = "Continue", guest = {}, defect = undefined, qdevice = false, nodes = {}, run = untilViolation } = {},
) {
  const node = { power: true, network: true };
  const jobs = { node2: { schedule: "daily", synchronous } };
  const events = await run(
    parseScenario({
      cluster: { transfer_network: true, qdevice },
      defect,
      setup: {
        nodes: { node1: node, node2: node, ...(!qdevice && { node3: node }), ...nodes },
        services: { [service]: { node: "node1", want: "started", machine: true, volumes: 2, jobs, ...guest } },
      },
      steps: Object.values(steps).map((ops) => [ops].flat()),
      step_times: Object.keys(steps).map(Number),
      end_time: until,
    }),
  );
  if (defect === undefined) assert.deepEqual(violations(events), []);
  const { node: startedOn, record, newest } = of(events, "data.start").at(-1) ?? assert.fail("it never started");
  const records = of(events, "sync.record");
  const reasons = records.flatMap(({ reason }) => reason ?? []);
  const kept = of(events, "sync.kept")
    .filter(({ node }) => node === "node2")
    .map(({ record }) => record);
  const claims = of(events, "sync.failover").map(({ lossless }) => lossless);
  return {
    events,
    kept,
    claims,
    start: [startedOn, Number(newest) - Number(record)],
    newest,
    records,
    reasons,
    state: records.at(-1)?.state,
  };
}
