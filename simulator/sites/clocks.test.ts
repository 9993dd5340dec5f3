/** Two sites whose API servers disagree on the time. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { PROMOTIONS } from "../../crds/index.ts";
import { LONG } from "../../lib/testing/long.ts";
import { outcomeOf } from "./testing/admin.ts";
import { GUEST, TwoSites } from "./testing/two-sites.ts";

async function withClockAhead(site) {
  const sites = await TwoSites.mirrored({ clockAhead: site });
  await sites.run(35);
  return sites;
}

for (const site of LONG ? ["a", "b"] : ["a"])
  it(`a promotion enforces the true age of a copy if the clock of ${site} is ahead`, async () => {
    using sites = await withClockAhead(site);
    sites.a.powerOff();
    await sites.run(40);
    assert.match(await outcomeOf(sites, sites.promote(sites.b, "Unplanned", 30)), /Failed|DataTooOld/);
    assert.equal(await outcomeOf(sites, sites.promote(sites.b, "Unplanned", 120)), "Completed");
  });

if (LONG)
  it("a site whose clock is ahead gives back a guest that it never ran", async () => {
    using sites = await withClockAhead("b");
    const promotion = sites.promote(sites.b);
    sites.onPhase = (_, phase) => phase === "Releasing" && sites.b.admin.delete(PROMOTIONS, promotion().metadata);
    await sites.until("the handover", () => sites.b.record(GUEST).status.phase === "Promoting");
    sites.onPhase = () => undefined;
    assert.equal(await outcomeOf(sites, sites.promote(sites.a)), "Completed");
    assert.deepEqual([sites.starts.at(-1), sites.violations], [{ node: "a1", hasAll: true }, []]);
  });
