/** The shipped code must end each conformance scenario as its file says, or as `conformance-differences.ts` does. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { conformancePath, noConformanceData } from "../lib/testing/conformance.ts";
import { LONG } from "../lib/testing/long.ts";
import type { SimEvent } from "./recorder.ts";
import { readScenario } from "./scenario.ts";
import { DIFFERENCES } from "./testing/conformance-differences.ts";
import { simulate } from "./world.ts";

const files = (noConformanceData ? [] : ["ha", "ha-more"]).flatMap((part) =>
  readdirSync(conformancePath(part)).flatMap((file) => (file.endsWith(".json") ? [join(part, file)] : [])),
);

test("the conformance data is there", { skip: noConformanceData }, () => {
  assert.ok(files.length > 0, "the folder is there but has no scenario");
  const names = files.map((file) => basename(file, ".json"));
  const unknown = DIFFERENCES.flatMap(({ ends }) => Object.keys(ends)).filter((name) => !names.includes(name));
  assert.deepEqual(unknown, [], "a difference names no scenario");
});

interface Expected {
  readonly final: { readonly services: Readonly<Record<string, Readonly<Record<string, unknown>>>> };
}

/** A file takes several seconds, so `make test` plays only these. */
const SAMPLE = ["service-command9", "resource-affinity-strict-positive6"];

for (const file of files) {
  const path = conformancePath(file);
  const name = basename(file, ".json");
  if (!LONG && !SAMPLE.includes(name)) continue;
  const { final } = JSON.parse(readFileSync(path, "utf8")) as Expected;
  test(`${file} ends as intended, without a violation`, async () => {
    const events = await simulate(readScenario(path));
    assert.deepEqual(
      events.filter((event) => event.class === "violation"),
      [],
    );
    const ends = endsOf(final.services);
    for (const [id, end] of DIFFERENCES.flatMap((difference) => Object.entries(difference.ends[name] ?? {}))) {
      assert.notEqual(end, ends[id], `${id} is listed, but does not differ`);
      ends[id] = end;
    }
    assert.deepEqual(endsIn(events, final.services), ends);
  });
}

type Finals = Expected["final"]["services"];

/** By guest, as `conformance-differences.ts` writes it. */
function endsOf(finals: Finals): Record<string, string> {
  const ends = Object.entries(finals).map(([id, { state, node, running_on }]) => [
    id,
    `${state ?? "no state"} on ${node ?? "no node"}, runs ${running_on ? `on ${running_on}` : "nowhere"}`,
  ]);
  return Object.fromEntries(ends);
}

function endsIn(events: readonly SimEvent[], wanted: Finals): Record<string, string> {
  const finalOf = (id: string) => events.find((event) => event.class === "final" && event.subject === id) ?? {};
  return endsOf(Object.fromEntries(Object.keys(wanted).map((id) => [id, finalOf(id)])));
}
