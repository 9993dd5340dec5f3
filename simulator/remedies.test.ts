import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG } from "../lib/testing/long.ts";
import { EXEMPTIONS } from "./exemptions.ts";
import { parseScenario } from "./scenario.ts";
import { World } from "./world.ts";

const nodes = Object.fromEntries(["n1", "n2", "n3"].map((name) => [name, { power: true, network: true }]));
const off = { op: "node.power", node: "n1", on: false };

/** Lets `ops` strike at second 15, and repairs everything at second 50. */
async function play(guest: object, ops: object[], more: object = {}) {
  const groups = { only: { nodes: { n1: 1 }, restricted: true } };
  const world = await World.make(
    parseScenario({
      cluster: { deadlines: false, follows_remedies: true },
      setup: { nodes, groups, services: { s100: { node: "n1", ...guest } } },
      steps: [ops, [{ op: "repair" }]],
      step_times: [15, 50],
      end_time: 51,
      ...more,
    }),
  );
  const events = await world.run({ untilViolation: true });
  const injected = events.flatMap(({ kind, t, cmd }) => (kind === "inject" && t > 15 ? cmd.op : []));
  const runsOn = events.find(({ kind }) => kind === "final").running_on;
  return { injected, violation: world.recorder.violation, runsOn };
}

test("there are at most 30 exemptions", () => {
  assert.ok(Object.keys(EXEMPTIONS).length <= 30, "fix the product, or let the guest wait and show a remedy");
});

test("the repair waits until the administrator has brought back the host that a guest names", async () => {
  const { injected, violation, runsOn } = await play({ group: "only" }, [off]);
  assert.deepEqual([injected, violation, runsOn], [["host.repair", "repair"], undefined, "n1"]);
});

if (LONG)
  test("a guest that offers consent and its host runs after either", async () => {
    const guest = { volumes: 1, max_data_age: 5, jobs: { n2: { schedule: "daily" } } };
    const ends = {};
    for (let seed = 1; seed <= 10 && Object.keys(ends).length < 2; seed += 1) {
      const { injected, violation, runsOn } = await play(guest, [off], { seed });
      assert.equal(violation, undefined);
      ends[injected[0]] = runsOn;
    }
    assert.deepEqual(ends, { "host.repair": "n1", "service.consent": "n2" });
  });

if (LONG)
  test("a guest that stays down after its remedy is a violation", async () => {
    const { injected, violation } = await play({ group: "only" }, [off], { defect: "lease-kept" });
    assert.deepEqual([injected[0], violation.kind], ["host.repair", "guest.no-remedy"]);
  });

if (LONG)
  test("a late fence is a violation only in a world with deadlines", async () => {
    const late = async (deadlines: boolean) => {
      const script = { cluster: { deadlines }, step_times: [15], end_time: 60, defect: "proof-begins-anew" };
      return (await play({}, [off], script)).violation?.kind;
    };
    assert.deepEqual([await late(true), await late(false)], ["late-fence", undefined]);
  });
