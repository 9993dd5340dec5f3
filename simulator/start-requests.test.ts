/** What starts cost the API server, counted on the shipped controllers and agents. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { GUESTS, HA_RESOURCES } from "../crds/index.ts";
import type { KubeApi, ResourceType } from "../lib/kube/index.ts";
import { type Op, parseScenario } from "./scenario.ts";
import { simulate, World } from "./world.ts";

const NAMES = Array.from({ length: 12 }, (_, i) => `vm${101 + i}`);
/** Seconds. By then, the quick renewals that follow the cluster's formation are over. They would hide others. */
const [BEGIN, END] = [38, 49];
const VERBS = ["get", "list", "create", "replace", "delete", "apply", "applyStatus", "mergePatch"] as const;

/** @returns the requests of controllers and agents after these operations, as `verb kind` */
async function requestsOf(services: object, ops: readonly Op[]): Promise<string[]> {
  const host = { power: true, network: true };
  const setup = { nodes: { n1: host, n2: host, n3: host }, services: { vm100: { node: "n1" }, ...services } };
  const stops = Object.keys(services).map((service) => ({ op: "service.want", service, state: "stopped" }));
  // Requests take time, so that they overlap.
  const steps = [stops, [{ op: "api.ails", delay_ms: 5 }], ops];
  const world = await World.make(parseScenario({ setup, steps, step_times: [11, BEGIN - 1, BEGIN], end_time: END }));
  const requests: string[] = [];
  const connect = world.api.client.bind(world.api);
  world.api.client = (...how) => {
    const client = connect(...how);
    for (const verb of VERBS) {
      const send = client[verb] as (type: ResourceType, ...rest: unknown[]) => never;
      client[verb] = ((type: ResourceType, ...rest: unknown[]) => {
        if (world.time.now >= BEGIN * 1000) requests.push(`${verb} ${type.kind}`);
        return send(type, ...rest);
      }) as KubeApi[typeof verb] & (() => never);
    }
    return client;
  };
  await world.run();
  if (ops.length > 0)
    for (const { metadata, status } of [...world.api.all(GUESTS), ...world.api.all(HA_RESOURCES)])
      assert.equal(status?.conditions?.find(({ type }) => type === "Ready")?.status, "True", metadata.name);
  return requests;
}

const isStatusWrite = (request: string) => /^(applyStatus|mergePatch) (Guest|HAResource)$/.test(request);

const declared = (more: object) => Object.fromEntries(NAMES.map((name) => [name, { node: "n1", ...more }]));
const START = NAMES.map((service) => ({ op: "service.want", service, state: "started" }));
const ADD = NAMES.map((service) => ({ op: "service.add", service, node: "n1" }));

describe(`each of ${NAMES.length} simultaneous starts on one host`, () => {
  for (const [what, services, ops, most] of [
    ["a stopped service", declared({}), START, { requests: 12, writes: 5 }],
    ["a stopped machine with a disk", declared({ machine: true, volumes: 1 }), START, { requests: 15, writes: 5 }],
    ["a new service", {}, ADD, { requests: 15, writes: 6 }],
  ] as const)
    it(`of ${what} takes at most ${most.requests} requests and ${most.writes} status writes`, async (t) => {
      const [all, idle] = [await requestsOf(services, ops), await requestsOf(services, [])];
      // Rounded, because periodic renewals shift by a few.
      const requests = Math.round((all.length - idle.length) / NAMES.length);
      const writes = all.filter(isStatusWrite).length / NAMES.length;
      const counts = [...Map.groupBy(all, (request) => request)].map(([name, { length }]) => `${length} ${name}`);
      t.diagnostic(`${requests} requests, ${writes} status writes`);
      assert.ok(requests <= most.requests && writes <= most.writes, counts.join(", "));
    });
});

it("the writes that create 250 guests at one moment are not reported as a livelock", async () => {
  const services = Object.fromEntries(Array.from({ length: 250 }, (_, i) => [`vm${101 + i}`, { node: "n1" }]));
  const setup = { nodes: { n1: { power: true, network: true } }, services };
  const events = await simulate(parseScenario({ setup, steps: [], step_times: [], end_time: 1 }));
  assert.deepEqual(
    events.filter((event) => event.class === "violation"),
    [],
  );
});
