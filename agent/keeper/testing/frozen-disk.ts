/** Arms and disarms softdog while the filesystem of the keeper's state is frozen. Runs only on a throwaway kernel. */
import { execFileSync } from "node:child_process";
import { systemClock } from "../../../lib/clock.ts";
import { processLog } from "../../../lib/log.ts";
import { POLL_MS } from "../config.ts";
import { descriptorStore } from "../descriptor-store.ts";
import { watchdogDevice } from "../device.ts";
import { Keeper } from "../keeper.ts";
import { proofRecord, stateFile } from "../state-file.ts";
import { CONFIG } from "./world.ts";

const [device = "", folder = ""] = process.argv.slice(2);
const config = { ...CONFIG, device, timeoutSeconds: 5, descriptorStore: "None" } as const;
const LONGER_THAN_TIMEOUT_MS = 7000;
const nowMs = () => systemClock.elapsedMs();

const keeper = new Keeper({
  config,
  release: "test",
  bootId: "boot",
  device: watchdogDevice(device, config.sysfs),
  store: descriptorStore({}, process.pid),
  state: stateFile(`${folder}/state.json`),
  record: proofRecord("/run/proof"),
  ask: async () => ({ askedAtMs: nowMs(), answeredAtMs: nowMs(), quorate: true, ringId: "1.1" }),
  nowMs,
  wallTime: () => "",
  log: processLog("keeper"),
});
await keeper.tick();
const ticks = setInterval(() => keeper.tick(), POLL_MS);

for (const op of ["arm", "disarm"] as const) {
  execFileSync("fsfreeze", ["--freeze", folder]);
  const reply = keeper.handle({ op });
  const early = await Promise.race([reply, systemClock.sleep(LONGER_THAN_TIMEOUT_MS)]);
  execFileSync("fsfreeze", ["--unfreeze", folder]);
  await reply;
  process.stdout.write(`${op}: waited ${early === undefined}, armed ${keeper.isArmed}\n`);
}
clearInterval(ticks);
// A watchdog that was left running fires meanwhile.
await systemClock.sleep(LONGER_THAN_TIMEOUT_MS);
