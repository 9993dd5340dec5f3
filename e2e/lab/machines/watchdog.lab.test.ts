import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import { waitFor } from "../index.ts";
import { boundMs, FAULTS } from "./faults.ts";
import { arm, joinCluster, keeperOf, START_LIMIT_MS, startKeeper, type Watchdog } from "./guarded-host.ts";
import { Machine, whyNoMachine } from "./machine.ts";
import { makeProgramDisk } from "./program-disk.ts";

const LONG = process.env.QUORATE_LONG === "1";

const skip = (LONG ? whyNoMachine() : "takes some minutes; make test-long plays it") ?? false;

const TOKEN_MS = 3000;
/** It counts in steps of two seconds. */
const COARSE: Watchdog = { module: "ib700wdt", device: "/dev/watchdog", timeoutSeconds: 5, replaces: "i6300esb" };
/** Of the inequality in docs/internals/fencing-protocol.md. */
const GUARD_MS = 500;
/** How long to watch a host that must not be reset. */
const QUIET_MS = 20_000;

const WATCHDOGS: readonly Watchdog[] = [
  { module: "i6300esb", device: "/dev/watchdog0", timeoutSeconds: 10 },
  { module: "softdog", device: "/dev/watchdog1", timeoutSeconds: 10 },
];

describe("a real watchdog", { skip }, () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-watchdogs-"));
  const rows: string[] = [];
  let machine: Machine;

  before(async () => {
    const secondDisk = join(folder, "program.raw");
    await makeProgramDisk(secondDisk);
    machine = await Machine.start({ name: "watchdog", secondDisk, progress: (line) => console.log(line) });
    await joinCluster(machine, TOKEN_MS);
    await machine.save("member");
  });
  after(async () => {
    await machine?.end();
    rmSync(folder, { recursive: true });
    const head = ["| fault | watchdog | reset after | bound |", "|---|---|---|---|"];
    if (machine !== undefined)
      writeFileSync(join(dirname(machine.console), "watchdogs.md"), `${[...head, ...rows].join("\n")}\n`);
  });

  for (const watchdog of WATCHDOGS)
    describe(watchdog.module, () => {
      before(async () => {
        await machine.restore("member");
        await startKeeper(machine, watchdog, TOKEN_MS);
        await arm(machine);
        await machine.save("armed");
      });
      beforeEach(() => machine.restore("armed"));

      for (const fault of FAULTS) {
        const bound = boundMs(fault, watchdog);
        it(`${fault.what}: ${bound === undefined ? "nothing resets the host" : "the host is reset in time"}`, async () => {
          const resetMs = await machine.resetAfter(fault, bound === undefined ? QUIET_MS : bound + 10_000);
          console.log(`    ${watchdog.module}, ${fault.what}: ${seconds(resetMs)}, bound ${seconds(bound)}`);
          rows.push(`| ${fault.what} | ${watchdog.module} | ${seconds(resetMs)} | ${seconds(bound)} |`);
          if (bound === undefined) return assert.equal(resetMs, undefined);
          assert.ok(resetMs !== undefined, "no reset");
          assert.ok(resetMs <= bound + GUARD_MS, `reset after ${resetMs} ms, and the bound is ${bound} ms`);
        });
      }
    });

  it("that sets another timeout than requested is refused, with the value to request", async () => {
    await machine.restore("member");
    await startKeeper(machine, COARSE, TOKEN_MS);
    const isRefused = () =>
      keeperOf(machine)
        .arm()
        .then(
          () => assert.fail("it was armed"),
          (error: Error) => /has a time-out of 6 s and does not take 5 s/.test(error.message),
        );
    await waitFor(isRefused, START_LIMIT_MS, "the keeper to refuse the watchdog", { ignoreErrors: false });
  });
});

function seconds(milliseconds: number | undefined): string {
  return milliseconds === undefined ? "never" : `${(milliseconds / 1000).toFixed(1)} s`;
}
