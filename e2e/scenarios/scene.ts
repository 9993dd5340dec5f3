import { after, before, beforeEach, it } from "node:test";
import { type Lab, labUp, whyNoLab } from "../../lab/index.ts";
import type { Installed } from "../../lab/installed/index.ts";
import { untilOnline } from "./shared-guest.ts";
import { ProcessWatch } from "./twice.ts";

/** Set by `make test-long`. */
export const LONG = process.env.QUORATE_LONG === "1";

/** A scenario that only `make test-long` plays: it takes long, and a shorter one here, or a simulated one, checks the same rule. */
export function inLongRun(name: string, scenario: () => Promise<void>): void {
  if (LONG) it(name, scenario);
}

/** The option `skip` of a suite that only `make test-long` plays. @param instead what `make test` has of it */
export function unlessLong(instead: string): string | false {
  return (LONG ? whyNoLab() : `only make test-long plays it; ${instead}`) ?? false;
}

/** A lab with Quorate and guests. The machine's process table is watched for guests that run twice. */
export interface Scene {
  readonly lab: Lab;
  readonly installed: Installed;
  readonly watch: ProcessWatch;
}

/**
 * Sets up one lab for all scenarios of the calling suite. They run one after the other. Each begins with all hosts online, whatever the previous
 * one did.
 */
export function sceneOf(
  name: string,
  install: (lab: Lab) => Promise<Installed>,
  options: { hosts: number; services?: boolean } = { hosts: 3 },
): () => Scene {
  let lab: Lab | undefined;
  let scene: Scene | undefined;
  before(async () => {
    lab = await labUp({ ...options, name, onReset: { reboot: false, delaySeconds: 0 } });
    scene = { lab, installed: await install(lab), watch: new ProcessWatch(name) };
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
