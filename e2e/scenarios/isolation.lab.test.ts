import { describe } from "node:test";
import { whyNoLab } from "../lab/index.ts";
import { fenceDeviceScenarios } from "./fence-device.ts";
import { flappingScenario } from "./flapping.ts";
import { isolationScenarios } from "./isolation.ts";
import { sceneOf } from "./scene.ts";
import { installSharedGuest } from "./shared-guest.ts";

describe("a guest on shared storage whose host is cut off", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("isolation", installSharedGuest);
  flappingScenario(scene);
  describe("fence devices", () => fenceDeviceScenarios(scene));
  describe("isolated hosts", () => isolationScenarios(scene));
});
