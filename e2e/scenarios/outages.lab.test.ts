import { describe } from "node:test";
import { whyNoLab } from "../lab/index.ts";
import { outageScenarios } from "./outages.ts";
import { sceneOf } from "./scene.ts";
import { installSharedGuest } from "./shared-guest.ts";

describe("outages under a guest on shared storage", { skip: whyNoLab() ?? false }, () => {
  outageScenarios(sceneOf("outages", installSharedGuest));
});
