/** Forks the history of a guest on a pair of hosts: each runs it alone, and an etcd restore erases the first of these runs. */
import { join } from "node:path";
import { findCondition, STORE_WENT_BACK } from "../../crds/index.ts";
import { type Lab, waitFor } from "../lab/index.ts";
import { Installed, NAMESPACE } from "../lab/installed/index.ts";
import { clustersOf, LAB_OPTIONS, MACHINE, PATIENCE_MS } from "../scenarios/all-features.ts";
import { DATA_KINDS, objectsOf, stepsOn, storedOn, TIMINGS } from "./capture.ts";
import type { Fixture } from "./fixtures.ts";
import { checkOut, installRelease } from "./release.ts";

/** n3 runs the QDevice's server. */
export const PAIR_LAB = { ...LAB_OPTIONS, hosts: 3, services: true };

export async function recordFork(lab: Lab, commit: string): Promise<NonNullable<Fixture["fork"]>> {
  const step = stepsOn(lab, commit);
  const installed = new Installed(lab, await step("install", () => installPair(lab, commit)));
  const { east } = clustersOf(lab, await checkOut(commit));
  const [n1, n2, backup] = [lab.host("n1"), lab.host("n2"), join(lab.shared, "etcd.snapshot")];
  const until = (what: string, isReached: () => Promise<unknown>) =>
    waitFor(isReached, PATIENCE_MS, what, { intervalMs: 1000 });
  const ledgerOf = async (host: typeof n1) =>
    JSON.parse(await host.output("cat", ["/var/lib/quorate/ledger/lab.json"]));
  const untilRunsOn = (host: typeof n1) =>
    until(`a new run on ${host.name}`, async () => {
      const { run } = (await ledgerOf(host)).guests[0];
      return run.number > 1 && run.nodeName === host.name && (await installed.resource()).status?.state === "Started";
    });

  await step("copied", async () => {
    await installed.untilCondition("QDeviceConnected", PATIENCE_MS);
    await installed.untilRunning(MACHINE, PATIENCE_MS, "n1");
    await installed.replicate(`${MACHINE}.n2`, PATIENCE_MS);
  });
  // n1 will not wait for a host that it has seen leave, nor notice a restore to a time when it was off.
  await step("backup", async () => {
    await n2.powerOff();
    await until("n1 to miss n2", async () => (await ledgerOf(n1)).absent?.includes("n2"));
    await n1.powerOff();
    await lab.controlPlane.saveStore(backup);
  });
  const abandoned = await step("on-n2", async () => {
    await n2.powerOn();
    await until("the confirmation", () => east.quorate("confirm-off n1 --yes"));
    await untilRunsOn(n2);
    return storedOn(n2);
  });
  // Controllers that stayed up would notice the restore.
  await step("restore", async () => {
    for (const host of lab.hosts) await host.powerOff();
    await lab.controlPlane.restoreStore(backup);
    await Promise.all([n1.powerOn(), lab.host("n3").powerOn()]);
  });
  const diverged = await step("on-n1", async () => {
    await untilRunsOn(n1);
    return { objects: await objectsOf([east], DATA_KINDS), hosts: { n1: await storedOn(n1), n2: abandoned } };
  });

  await n2.powerOn();
  await until("the fork to be settled", async () => {
    const isSettled = findCondition(await installed.cluster(), STORE_WENT_BACK)?.status === "False";
    const ledgers = await Promise.all([n1, n2].map(ledgerOf));
    return isSettled && ledgers.every(({ guests }) => guests[0].run.nodeName === "n1");
  });
  const hosts = { n1: await storedOn(n1), n2: await storedOn(n2) };
  return { diverged, renumbered: { objects: await objectsOf([east]), hosts } };
}

/** @returns the path of the image */
async function installPair(lab: Lab, commit: string): Promise<string> {
  const hosts = ["n1", "n2"];
  // The label keeps the QDevice's server off these hosts.
  await lab.kubectl(["label", "node", ...hosts, "--overwrite", `quorate.dev/cluster-namespace=${NAMESPACE}`]);
  const release = await installRelease(lab, commit, ["qnetd.enabled=true"]);
  await release.applyExamples(
    (object) => (object.kind === "Cluster" ? { ...object, spec: { ...object.spec, ...TIMINGS } } : object),
    { folder: "examples/two-hosts", hosts },
  );
  return release.image;
}
