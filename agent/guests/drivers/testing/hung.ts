import { pino } from "pino";
import type { Guest } from "../../../../crds/index.ts";
import { ManualClock } from "../../../../lib/kube/testing/index.ts";
import { until } from "../../../storage/drivers/testing/index.ts";
import { GuestWatch } from "../guest-watch.ts";
import type { Guests } from "../guests.ts";
import { IDLE_COLLABORATORS } from "./idle-collaborators.ts";

/** Watches a guest of n1 whose QEMU hangs until it is killed. The limit passes in virtual time. @returns its failure */
export async function killedAsHung(drivers: Guests, guest: Guest): Promise<string> {
  const clock = new ManualClock();
  const hung = await drivers.here([guest], "lab", "n1");
  let here = async () => hung;
  const watch = new GuestWatch(
    { node: "n1", namespace: "lab", clock, log: pino({ level: "silent" }) } as never,
    {
      ...IDLE_COLLABORATORS,
      drivers: { here: () => here(), stop: drivers.stop.bind(drivers) },
      guests: () => [guest],
      onChange: () => {},
    } as never,
  );
  // Each real query of a hung QEMU takes seconds.
  for (let second = 0; second <= 180; second += 5) {
    await clock.advance(5_000);
    await watch.observe();
  }
  here = () => drivers.here([guest], "lab", "n1");
  const failure = () => watch.lastRun(guest.metadata.name).failure;
  await until("the kill", () => watch.observe().then(() => failure() !== undefined), 120_000);
  return failure() ?? "";
}
