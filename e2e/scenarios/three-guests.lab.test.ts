import { describe } from "node:test";
import { whyNoLab } from "../lab/index.ts";
import { deletionScenarios } from "./deletion.ts";
import { restoredStoreScenarios } from "./restored-store.ts";
import { sceneOf } from "./scene.ts";
import { installThreeGuests } from "./three-guests.ts";

/** Scenarios in which objects are lost or put back while a guest of each kind runs. */
describe("deleted or restored objects", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("three-guests", installThreeGuests);
  describe("objects that are deleted from a running cluster", () => deletionScenarios(scene));
  describe("an etcd restore", () => restoredStoreScenarios(scene));
});
