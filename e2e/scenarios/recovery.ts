/**
 * Follows docs/how-to/disaster-recovery.md on a lab with any guests. All hosts must be on, no operation may be under
 * way, and the cluster must have a BackupPolicy whose store is a folder.
 */
import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findCondition, type Kinds, PLURALS } from "../../crds/index.ts";
import { type Block, blocksOf, follow, type Reader, type } from "../docs/testing/page.ts";
import { type Lab, waitFor } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";

const PAGE = "how-to/disaster-recovery.md";

const until = <T>(what: string, holds: () => Promise<T>) => waitFor(holds, 240_000, what, { intervalMs: 2_000 });

export async function recoverDeletedNamespace(lab: Lab, installed: Installed): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-recovery-"));
  await backUpEachMinute(installed);
  const before = await stateOf(lab, installed);
  assert.deepEqual(await follow(PAGE, readerOf(lab, folder.path)), []);
  await requireRecovered(lab, installed, before);
}

/** @param values of the chart, as for `Installed.install` */
export async function recoverFromStore(lab: Lab, installed: Installed, values: readonly string[] = []): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-recovery-"));
  const store = await backUpEachMinute(installed);
  const run = async (blocks: readonly Block[]) => {
    for (const block of blocks)
      await type(
        { ...block, text: block.text.replaceAll("-store vault", `-store ${store}`) },
        readerOf(lab, folder.path),
      );
  };
  const blocks = blocksOf(PAGE);
  const fromStore = blocks.filter(({ language }) => language === "shell");
  const adoption = blocks.filter(({ language }) => language === "sh").slice(-2);
  await run(fromStore.slice(0, 1));
  await untilExported(installed, store);
  const before = await stateOf(lab, installed);
  await lab.controlPlane.wipeStore();
  // A kubelet registers its node only when it starts.
  await Promise.all(lab.hosts.map((host) => host.run("systemctl", ["restart", "kubelet"])));
  const nodes = lab.hosts.map(({ name }) => `node/${name}`);
  await until("the nodes", () => lab.kubectl(["wait", "--for=condition=Ready", "--timeout=5s", ...nodes]));
  await Installed.install(lab, { values });
  await run([...fromStore.slice(1), ...adoption]);
  await requireRecovered(lab, installed, before);
}

function readerOf(lab: Lab, folder: string): Reader {
  return { kubeconfig: lab.kubeconfig, path: lab.path, folder, lab: true };
}

async function all<Kind extends keyof Kinds>(installed: Installed, kind: Kind): Promise<Kinds[Kind][]> {
  return JSON.parse(await installed.kubectl(["get", `${PLURALS[kind]}.quorate.dev`, "-o", "json"])).items;
}

/** @returns the name of the store */
async function backUpEachMinute(installed: Installed): Promise<string> {
  const { metadata, spec } = (await all(installed, "BackupPolicy"))[0] ?? assert.fail("there is no BackupPolicy");
  await installed.patch("backuppolicy", metadata.name, { schedule: "*/1", suspend: false });
  return spec.storeName;
}

/** Waits for an export that has the objects as they are. */
async function untilExported(installed: Installed, store: string): Promise<void> {
  const exported = async () =>
    (await all(installed, "BackupStore")).find(({ metadata }) => metadata.name === store)?.status?.exportedScheduleTime;
  const last = await exported();
  await until("an export in the store", async () => (await exported()) !== last);
}

/** What a recovery must not change. */
async function stateOf(lab: Lab, installed: Installed) {
  const guests = await all(installed, "Guest");
  const units = ["quorate-guest-*.service", ...guests.flatMap(({ spec }) => spec.service?.unit ?? [])];
  const show = ["show", "--property=Id,InvocationID,MainPID", ...units];
  const processes = await Promise.all(lab.hosts.map((host) => host.output("systemctl", show)));
  const jobs = await all(installed, "ReplicationJob");
  return {
    processes: processes.map((text) =>
      text
        .trim()
        .split("\n\n")
        .filter((unit) => !unit.includes("MainPID=0"))
        .sort(),
    ),
    guests: guests.map(({ metadata, status }) => [metadata.name, status?.vmid, status?.nodeName, status?.state]),
    jobs: jobs.map(({ metadata, status }) => [metadata.name, status?.sourceNodeName, status?.targetNodeName]),
  };
}

async function requireRecovered(lab: Lab, installed: Installed, before: Awaited<ReturnType<typeof stateOf>>) {
  await until("the guests and jobs to be as before", async () => {
    assert.deepEqual(await stateOf(lab, installed), before);
    return true;
  });
  for (const { metadata, spec } of await all(installed, "ReplicationJob")) {
    if (spec.suspend) continue;
    const firstRun = async () => {
      const { lastRun } = (await installed.job(metadata.name)).status ?? {};
      return lastRun?.outcome === "Succeeded" && lastRun;
    };
    const run = await until(`a run of ${metadata.name}`, firstRun);
    assert.notEqual(run.full, true, `${metadata.name} has sent everything again`);
  }
  await until("the next scheduled backup, beside the earlier ones", async () => {
    const complete = (await all(installed, "Backup")).filter(({ status }) => status?.phase === "Completed");
    const isNew = complete.map(({ spec }) => spec.id === undefined && spec.policyName !== undefined);
    const policies = await all(installed, "BackupPolicy");
    return isNew.includes(true) && isNew.includes(false) && findCondition(policies[0], "Ready")?.status === "True";
  });
  for (const host of lab.hosts) assert.equal(host.isOn(), true, `${host.name} was reset`);
  assert.deepEqual(await stateOf(lab, installed), before, "a guest was stopped, moved or restarted");
}
