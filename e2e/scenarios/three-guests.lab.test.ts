import { describe } from "node:test";
import { whyNoLab } from "../lab/index.ts";
import { deletionScenarios } from "./deletion.ts";
import { restoredStoreScenarios } from "./restored-store.ts";
import { sceneOf } from "./scene.ts";
import { installThreeGuests } from "./three-guests.ts";

/** Scenarios in which objects are lost or put back while a guest of each kind runs. */
describe("objects that are lost or put back", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("three-guests", installThreeGuests);
  describe("objects that are deleted under a cluster that lives", () => deletionScenarios(scene));
  describe("a store that goes back in time", () => restoredStoreScenarios(scene));
});
