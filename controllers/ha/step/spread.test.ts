/** Tests spread rules and recovery priorities. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { GuestView, Rule } from "./index.ts";
import { guest, lost, node, step, view } from "./testing/views.ts";

const guests = (on: Readonly<Record<string, string>>, change: Readonly<Record<string, Partial<GuestView>>> = {}) =>
  Object.fromEntries(Object.entries(on).map(([id, where]) => [id, guest(where, change[id])]));
const spread = (places: Record<string, string>, more: Partial<Extract<Rule, { kind: "spread" }>> = {}): Rule => ({
  id: "s",
  kind: "spread",
  guests: ["a", "b", "c"],
  places,
  maxSkew: 1,
  ...more,
});

test("a recovered guest goes to the emptiest topology domain, even if the load there is higher", () => {
  const on = { a: "n1", b: "n2", x: "n4", y: "n4" };
  const nodes = { n1: lost, n2: node(), n3: node(), n4: node() };
  const places = { n1: "r1", n2: "r1", n3: "r1", n4: "r2" };
  const recovered = (rules: Rule[]) => step(on, view({ nodes, guests: guests(on), rules })).state.guests.a?.node;
  assert.equal(recovered([]), "n3");
  assert.equal(recovered([spread(places)]), "n4");
  assert.equal(recovered([spread(places, { maxSkew: 2 })]), "n3");
  const strict: Rule = { id: "n", kind: "prefer-nodes", guests: ["a"], nodes: { n2: 0 }, strict: true };
  assert.equal(recovered([spread(places), strict]), "n2", "it is a wish, which leaves a guest no other node");
});

test("running guests are not moved to satisfy a spread rule", () => {
  const on = { a: "n1", b: "n1", c: "n1" };
  const given = view({ guests: guests(on), rules: [spread({ n1: "n1", n2: "n2", n3: "n3" })] });
  const { state } = step(on, given);
  assert.deepEqual(
    Object.values(state.guests).map((record) => [record.state, record.node]),
    [1, 2, 3].map(() => ["Started", "n1"]),
  );
});

test("a spread rule with a single topology domain is reported", () => {
  const { droppedRules } = step({}, view({ guests: {}, rules: [spread({ n1: "", n2: "", n3: "" })] }));
  assert.deepEqual(droppedRules, [{ rule: "s", reason: "one-place-only" }]);
});

test("guests with a higher priority choose first, and their orders are written first", () => {
  const on = { a: "n1", b: "n1", c: "n1" };
  const apart: Rule = { id: "r", kind: "keep-apart", guests: ["a", "b"] };
  const change = { b: { priority: 10 }, c: { priority: -1 } };
  const nodes = { n1: lost, n2: node() };
  const { state, effects } = step(on, view({ nodes, guests: guests(on, change), rules: [apart] }));
  assert.deepEqual([state.guests.b?.node, state.guests.a?.state], ["n2", "Recovery"]);
  const written = (type: "setNodeOwner" | "setResource") =>
    effects.flatMap((effect) => (effect.type === type ? [effect.guest] : []));
  assert.deepEqual(written("setNodeOwner"), ["b", "c"]);
  assert.deepEqual(written("setResource"), ["b", "a", "c"]);
});
