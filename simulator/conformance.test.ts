/**
 * Every scenario of the conformance data, with the timings of its file: the decisions and actions of
 * each subject in order, their times within a round, and where all ends. The shipped parts must end each guest as the
 * file does, or as `conformance-differences.ts` says.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { conformancePath, noConformanceData } from "../lib/testing/conformance.ts";
import { LONG } from "../lib/testing/long.ts";
import { DIFFERENCES } from "./conformance-differences.ts";
import type { SimEvent } from "./recorder.ts";
import { simulateReference } from "./reference-world.ts";
import { readScenario } from "./scenario.ts";
import { simulate } from "./world.ts";

const files = (noConformanceData ? [] : ["ha", "ha-more"]).flatMap((part) =>
  readdirSync(conformancePath(part)).flatMap((file) => (file.endsWith(".json") ? [join(part, file)] : [])),
);
const TOLERANCE = 20;
const SIGNIFICANT = ["kind", "from", "to", "node", "target", "mode", "op", "reason", "what", "plan", "then"];

test("the conformance data is there", { skip: noConformanceData }, () => {
  assert.ok(files.length > 0, "the folder is there but has no scenario");
  const names = files.map((file) => basename(file, ".json"));
  const unknown = DIFFERENCES.flatMap(({ ends }) => Object.keys(ends)).filter((name) => !names.includes(name));
  assert.deepEqual(unknown, [], "a difference names no scenario");
});

interface Expected {
  readonly expected: readonly SimEvent[];
  readonly final: { readonly services: Readonly<Record<string, Readonly<Record<string, unknown>>>> };
}

/** With the shipped parts a file takes several seconds, so `make test` plays only these. */
const SAMPLE = ["service-command9", "resource-affinity-strict-positive6"];

for (const file of files) {
  const path = conformancePath(file);
  const name = basename(file, ".json");
  const { expected, final } = JSON.parse(readFileSync(path, "utf8")) as Expected;
  test(`${file} happens as expected with the timings of the file`, () => {
    const events = simulateReference(readScenario(path));
    const want = bySubject(expected);
    const have = bySubject(events);
    for (const subject of new Set([...want.keys(), ...have.keys()])) {
      const wanted = want.get(subject) ?? [];
      const got = have.get(subject) ?? [];
      assert.deepEqual(
        got.map((e) => e.signature),
        wanted.map((e) => e.signature),
        `${subject} in ${file}`,
      );
      wanted.forEach((e, i) => {
        const at = got[i]?.t ?? Number.NaN;
        assert.ok(
          Math.abs(e.t - at) <= TOLERANCE,
          `${subject} in ${file}: ${e.signature} came at ${at}, expected at ${e.t}`,
        );
      });
    }
    assert.deepEqual(endsIn(events, final.services), endsOf(final.services));
  });

  if (!LONG && !SAMPLE.includes(name)) continue;
  test(`${file} ends as intended with the shipped code, without a violation`, async () => {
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

/** Decisions and actions of each subject; a run of equal ones counts once. */
function bySubject(events: readonly SimEvent[]): Map<string, { signature: string; t: number }[]> {
  const subjects = new Map<string, { signature: string; t: number }[]>();
  for (const event of events) {
    if ((event.class !== "decision" && event.class !== "action") || event.subject === undefined) continue;
    const signature = JSON.stringify(
      SIGNIFICANT.filter((key) => event[key] !== undefined).map((key) => [key, event[key]]),
    );
    const list = subjects.get(event.subject) ?? [];
    subjects.set(event.subject, list);
    if (list.at(-1)?.signature !== signature) list.push({ signature, t: event.t });
  }
  return subjects;
}
