import { describe } from "node:test";
import { whyNoLab } from "../lab/index.ts";
import { engineScenarios } from "./engine.ts";
import { sceneOf } from "./scene.ts";
import { installSharedGuest } from "./shared-guest.ts";

describe("the HA engine on real hosts", { skip: whyNoLab() ?? false }, () => {
  engineScenarios(sceneOf("engine", installSharedGuest));
});
