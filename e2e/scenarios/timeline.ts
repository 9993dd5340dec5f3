import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { execa } from "execa";
import { systemClock } from "../../lib/clock.ts";
import { rfc3339 } from "../../lib/kube/index.ts";
import { type LabHost, waitFor } from "../lab/index.ts";
import type { Installed } from "../lab/installed/index.ts";

const TIMELINES = new URL("../../build/timelines", import.meta.url).pathname;

/** Measured moments of a scenario, in seconds since the fault. */
export class Timeline {
  readonly #began = systemClock.elapsedMs();
  readonly #what: string;
  readonly #moments: { readonly moment: string; readonly seconds: number }[] = [];

  constructor(what: string) {
    this.#what = what;
  }

  get seconds(): number {
    return (systemClock.elapsedMs() - this.#began) / 1000;
  }

  get moments(): readonly { readonly seconds: number }[] {
    return this.#moments;
  }

  mark(moment: string): number {
    const { seconds } = this;
    this.#moments.push({ moment, seconds: Math.round(seconds * 10) / 10 });
    return seconds;
  }

  /** Prints the timeline, and saves it in `build/timelines`, replacing any earlier result. */
  record(): void {
    const moments = this.#moments.map(({ moment, seconds }) => `${moment} ${seconds.toFixed(1)} s`);
    process.stdout.write(`    ${this.#what}: ${moments.join(", ")}\n`);
    const measured = { what: this.#what, measurementTime: rfc3339(systemClock.wallMs()), moments: this.#moments };
    this.#write("json", `${JSON.stringify(measured, null, 2)}\n`);
  }

  /** Saves a failover's objects for `kubectl quorate timeline -f`, and checks its fencing with `prove`. */
  async keepFailover(installed: Installed, from: LabHost): Promise<void> {
    const kinds = "clusternodes,haresources,events.events.k8s.io";
    const file = this.#write("yaml", await installed.kubectl(["get", kinds, "-o", "yaml"]));
    const { exitCode, stdout } = await execa("bin/kubectl-quorate", ["prove", from.name, "-f", file], {
      reject: false,
      timeout: 60_000,
    });
    assert.notEqual(exitCode, 1, stdout);
  }

  #write(ending: string, text: string): string {
    mkdirSync(TIMELINES, { recursive: true });
    const file = `${TIMELINES}/${this.#what.replaceAll(/[^A-Za-z0-9]+/g, "-")}.${ending}`;
    writeFileSync(file, text);
    return file;
  }
}

/** Waits until the guest was recovered from `from` and runs elsewhere. Marks when it was decided and when it ran. */
export async function untilRecovered(
  installed: Installed,
  from: LabHost,
  timeline: Timeline,
  deadlineMs = 90_000,
): Promise<LabHost> {
  const to = await waitFor(
    async () => {
      const { nodeName: node, state } = (await installed.resource()).status ?? {};
      return node !== from.name && (state === "Started" || state === "Starting") && node;
    },
    deadlineMs,
    `web1 to be recovered from ${from.name}`,
    { intervalMs: 100 },
  );
  timeline.mark(`start ordered on ${to}`);
  await installed.untilRunning("web1", 60_000, to);
  timeline.mark("runs");
  return installed.lab.host(to);
}
