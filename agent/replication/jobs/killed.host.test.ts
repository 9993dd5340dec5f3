import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { QuorateError } from "../../../lib/errors.ts";
import type { GuestVolume } from "../../storage/drivers/index.ts";
import { until } from "../../storage/drivers/testing/index.ts";
import { anyStorage, anyZfs } from "../../storage/drivers/testing/under-test.ts";
import type { ReplicationParts } from "./request.ts";
import { replicate } from "./run.ts";
import { checksum, scribble, shell, snapshots, type TestNode, TwoNodes, volumeRef } from "./testing/index.ts";

const { skip } = anyStorage;
const MIB = 1024 * 1024;
const job = "100-0";
const [root, data] = [volumeRef("root"), volumeRef("data")];
const volumes: readonly GuestVolume[] = [root, data];

let lab: TwoNodes;

before(async () => {
  if (skip) return;
  lab = await TwoNodes.start();
  for (const volume of volumes) {
    await lab.n1.storage.ensureVolume(volume, { sizeBytes: (volume === root ? 8 : 2) * MIB });
    await scribble(lab.n1, volume, { mib: 1 });
  }
  if (!anyZfs.skip) await lab.n1.machine.zfs("snapshot", "tank/guests/vm-100-root@mine");
});

after(async () => {
  if (!skip) await lab[Symbol.asyncDispose]();
});

const run = (parts: ReplicationParts) => replicate({ job, source: "n1", target: "n2", volumes }, parts);

/**
 * Kills the agent after the nth side effect, and drops all later ones. That covers every point of a run, because its
 * only state is in the storages.
 */
class Killer {
  readonly effects: string[] = [];
  readonly #after: number;
  #dead: boolean;

  constructor(after: number) {
    this.#after = after;
    this.#dead = after < 0;
  }

  parts(parts: ReplicationParts): ReplicationParts {
    const tank = parts.storage("tank");
    assert.ok(tank?.replication);
    const storage = Object.assign(Object.create(tank), {
      replication: this.#around(tank.replication, "source"),
      inspect: (ids: readonly GuestVolume[]) => this.#effect("source.inspect", () => tank.inspect(ids)),
    });
    return {
      ...parts,
      storage: (name) => (name === "tank" ? storage : undefined),
      target: this.#around(parts.target, "target"),
      quiesce: (level) =>
        this.#effect("quiesce", async () => {
          const release = await parts.quiesce(level);
          return () => this.#effect("let go", async () => void (await release()));
        }),
      record: (success, log) => this.#effect("record", () => parts.record(success, log)),
    };
  }

  async #effect<T>(name: string, work: () => Promise<T>): Promise<T> {
    if (this.#dead) throw new QuorateError({ class: "bug", reason: "Killed" }, "the agent was killed");
    this.effects.push(name);
    if (this.effects.length > this.#after) this.#dead = true;
    const result = await work();
    if (this.#dead) throw new QuorateError({ class: "bug", reason: "Killed" }, "the agent was killed");
    return result;
  }

  #around<T extends object>(subject: T, prefix: string): T {
    return new Proxy(subject, {
      get: (target, key) => {
        const value: unknown = Reflect.get(target, key);
        if (typeof value !== "function") return value;
        if (key === "send" || key === "failure" || key === "session") return value.bind(target);
        return (...args: unknown[]) => this.#effect(`${prefix}.${String(key)}`, () => value.apply(target, args));
      },
    });
  }
}

/** One more run, which must put everything right. */
async function nextRunIsRight(context: string): Promise<void> {
  const next = await run(lab.parts(lab.n1, lab.n2));
  assert.ok(next.outcome === "Succeeded", `${context}: ${JSON.stringify(next, undefined, 1)}`);
  for (const volume of volumes) {
    assert.equal(
      await checksum(lab.n2, volume),
      await checksum(lab.n1, volume),
      `${context}: ${volume.volume} differs`,
    );
    const mine = volume === root && !anyZfs.skip ? ["mine"] : [];
    assert.deepEqual(await snapshots(lab.n1, volume), [...mine, next.snapshot], context);
    assert.deepEqual(await snapshots(lab.n2, volume), [next.snapshot], context);
  }
}

for (const history of ["the first run", "a later run"] as const) {
  test(`the agent is killed after every step of ${history}: the next run succeeds, and nothing is lost`, {
    skip,
  }, async () => {
    const prepare = async () => {
      if (history === "the first run")
        for (const volume of volumes) await lab.n2.storage.replication?.remove(volume, job);
      for (const volume of volumes) await scribble(lab.n1, volume, { mib: 1, at: 1 });
    };
    if (history === "a later run") await nextRunIsRight("before");
    await prepare();
    const counted = new Killer(1_000);
    assert.equal((await run(counted.parts(lab.parts(lab.n1, lab.n2)))).outcome, "Succeeded");
    assert.ok(
      counted.effects.includes("let go") && counted.effects.includes("source.discard") === (history === "a later run"),
      counted.effects.join(" "),
    );

    for (const [after, name] of counted.effects.entries()) {
      await prepare();
      const killer = new Killer(after);
      const broken = await run(killer.parts(lab.parts(lab.n1, lab.n2)));
      const recorded = killer.effects.slice(0, after).includes("record");
      assert.equal(broken.outcome === "Succeeded" || broken.reason, recorded || "Killed", `killed after ${name}`);
      await nextRunIsRight(`killed after ${name} (${after})`);
    }
  });
}

test("the agent is killed mid-stream: nothing of the stream remains, and the next run succeeds", {
  skip,
}, async () => {
  // More than all buffers on the way hold.
  await scribble(lab.n1, root, { mib: 8 });
  const script = fileURLToPath(new URL("testing/run-in-process.ts", import.meta.url));
  const child = spawn(process.execPath, [script], { stdio: ["pipe", "inherit", "inherit"] });
  child.stdin.end(
    JSON.stringify({
      reach: lab.n1.machine.reach,
      identity: lab.n1.identity,
      port: lab.n2.server.port,
      request: { job, source: "n1", target: "n2", volumes, bytesPerSecond: 200_000 },
    }),
  );
  const count = (node: TestNode, verb: string) =>
    shell(node, `pgrep --ns $$ --nslist mnt -fc '^(zfs|btrfs) ${verb} .*vm-100-' || true`);
  const commands = () => Promise.all([count(lab.n1, "send"), count(lab.n2, "receive")]).then((both) => both.join());
  await until("both ends of the stream", async () => (await commands()) === "1,1", 120_000);
  child.kill("SIGKILL");
  await until("the end of both ends", async () => (await commands()) === "0,0", 60_000);
  await nextRunIsRight("the process was killed");
});
