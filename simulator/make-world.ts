import type { Scenario } from "./scenario.ts";
import { hasSites, SiteWorld } from "./sites/site-world.ts";
import { World } from "./world.ts";

/** Builds the simulation for a scenario: one cluster, or two sites. */
export function makeWorld(scenario: Scenario): Promise<World | SiteWorld> {
  return hasSites(scenario) ? SiteWorld.make(scenario) : World.make(scenario);
}
