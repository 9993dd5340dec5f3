import { describe } from "node:test";
import { whyNoLab } from "../../lab/index.ts";
import { engineScenarios } from "./engine.ts";
import { fenceDeviceScenarios } from "./fence-device.ts";
import { isolationScenarios } from "./isolation.ts";
import { outageScenarios } from "./outages.ts";
import { sceneOf } from "./scene.ts";
import { installSharedGuest } from "./shared-guest.ts";

/** Scenarios with a guest whose disks are on ground that all hosts share: it can start anywhere, any number of times. */
describe("a guest on shared ground", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("shared-guest", installSharedGuest);
  describe("fence devices", () => fenceDeviceScenarios(scene));
  describe("outages", () => outageScenarios(scene));
  describe("isolated hosts", () => isolationScenarios(scene));
  describe("the HA engine on real hosts", () => engineScenarios(scene));
});
