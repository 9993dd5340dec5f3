import { after, before, beforeEach } from "node:test";
import { type Lab, type LabOptions, labUp } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";
import { untilOnline } from "./shared-guest.ts";
import { ProcessWatch } from "./twice.ts";

/** A lab with Quorate and guests. The machine's process table is watched for guests that run twice. */
export interface Scene {
  readonly lab: Lab;
  readonly installed: Installed;
  readonly watch: ProcessWatch;
}

/**
 * Sets up one lab for all scenarios of the calling suite. They run one after the other. Each begins with all hosts
 * online, whatever the previous one did.
 */
export function sceneOf(
  name: string,
  install: (lab: Lab) => Promise<Installed>,
  options: Pick<LabOptions, "hosts" | "services" | "controlPlane" | "debian"> = { hosts: 3 },
): () => Scene {
  let lab: Lab | undefined;
  let scene: Scene | undefined;
  before(async () => {
    lab = await labUp({ ...options, name, onReset: { reboot: false, delaySeconds: 0 } });
    scene = { lab, installed: await install(lab), watch: new ProcessWatch(lab) };
  });
  beforeEach(async () => {
    for (const host of lab?.hosts.filter((each) => !each.isOn()) ?? []) {
      await host.heal();
      await host.powerOn();
      if (scene !== undefined) await untilOnline(scene.installed, host);
    }
  });
  after(async () => {
    scene?.watch.stop();
    await lab?.down();
  });
  return () => {
    if (scene === undefined) throw new Error(`lab "${name}" is not up`);
    return scene;
  };
}
