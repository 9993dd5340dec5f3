/**
 * Each party of a live migration fails in each of its phases. The guest never runs twice, and loses no record that the
 * rules promise.
 */
import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { share } from "../../lib/testing/long.ts";
import { type LabHost, waitFor, whyNoLab } from "../lab/index.ts";
import { RecordClient } from "./live-clients.ts";
import { beginMove, installLiveCluster, PATIENCE_MS, startLiveGuest, untilMoveEnds } from "./live-guest.ts";
import { type Ends, haltAt, markOn, PHASES, type Phase } from "./live-phases.ts";
import { sceneOf } from "./scene.ts";
import { hostOf, processOf, SHARED, untilOnline } from "./shared-guest.ts";
import { witnessOf } from "./twice.ts";
import { explainFailures, until } from "./web1.ts";

const NAME = "moved";
const AGENT = "/quorate.mjs agent/";
/** The migration has link 1 to itself. */
const WAY = { type: "Secure", network: "10.6.1.0/24" } as const;
/** A volume that the guest never uses. Its difference keeps the phase `Disks` going. */
const BALLAST_MIB = 32;
/** In these phases, both hosts have the whole guest. */
const HANDOVER = ["HandedOver", "Complete"] as const;

interface Fault {
  strike(ends: Ends): Promise<unknown>;
  /** When the guest has shown that it runs. */
  repair?(ends: Ends): Promise<unknown>;
  readonly lost?: keyof Ends;
}

/** What a lost host leaves of the guest, by the target's mark. Without that, it runs on. */
function promised(lost: keyof Ends | undefined, mark: string | undefined) {
  if (lost === undefined) return "ItRunsOn";
  if (mark === "Complete") return "AllRecords";
  if ((mark === "Resumed") === (lost === "source")) return "ItRunsOn";
  return mark === undefined ? "TheLastCopy" : "TheCopyOfTheMigration";
}

describe("faults in a live migration", { skip: whyNoLab() ?? false }, () => {
  const scene = sceneOf("live-faults", installLiveCluster);
  explainFailures(() => scene().installed, "guests,haresources,migrations,diskinventories,leases");
  let address: string;
  let client: RecordClient | undefined;

  before(async () => {
    const guest = { name: NAME, storageName: "trees", copies: ["n2", "n3"], records: { size: "32Mi" } };
    const volumes = [{ name: "ballast", storageName: "trees", size: `${BALLAST_MIB}Mi` }];
    address = await startLiveGuest(scene().installed, { ...guest, volumes, hasWitness: true });
  });
  after(() => client?.[Symbol.dispose]());

  const power = (lost: keyof Ends): Fault => ({
    lost,
    strike: (ends) => ends[lost].powerOff(),
    repair: (ends) => ends[lost].powerOn(),
  });
  const agent = (of: keyof Ends): Fault => ({ strike: (ends) => killAgent(ends[of]) });
  const FAULTS: Record<string, Fault> = {
    "the source loses power": power("source"),
    "the target loses power": power("target"),
    "the source's agent is killed": agent("source"),
    "the target's agent is killed": agent("target"),
    "the link breaks": { strike: ({ target }) => target.cut({ link: 1 }), repair: ({ target }) => target.heal() },
    "the leader is killed": { strike: killLeader },
    "the API server is killed": {
      strike: () => scene().lab.controlPlane.stopApiServer("SIGKILL"),
      repair: () => scene().lab.controlPlane.startApiServer(),
    },
  };

  /** Nothing can replace the pod then, so the kubelet restarts its container. */
  const withoutApi = (strike: Fault["strike"]): Fault => ({
    strike: (ends) =>
      scene()
        .lab.controlPlane.stopApiServer("SIGKILL")
        .then(() => strike(ends)),
    repair: async ({ target }) => {
      await target.heal();
      await scene().lab.controlPlane.startApiServer();
    },
  });
  const WITHOUT_API: Record<string, Fault> = {
    "the source's agent restarts": withoutApi(({ source }) => source.kill(AGENT)),
    "the target's agent restarts": withoutApi(({ target }) => target.kill(AGENT)),
    "the link breaks": withoutApi(({ target }) => target.cut({ link: 1 })),
  };

  /** Its pod is replaced, because a kubelet waits longer before each restart of the same one. */
  async function killAgent(host: LabHost) {
    await host.kill(AGENT);
    const pods = ["pods", "-n", "quorate-system", "-l", "app.kubernetes.io/component=agent"];
    const here = ["--field-selector", `spec.nodeName=${host.name}`];
    await scene().lab.kubectl(["delete", ...pods, ...here, "--grace-period=1", "--wait=false"]);
  }

  async function killLeader() {
    const { lab } = scene();
    const field = (path: string, ...object: string[]) => lab.kubectl(["get", ...object, "-o", `jsonpath={${path}}`]);
    const holder = await field(".spec.holderIdentity", "lease", "quorate-controllers", "-n", "kube-system");
    const [namespace = "", pod = ""] = holder.split(/[/_]/);
    await lab.host(await field(".spec.nodeName", "pod", pod, "-n", namespace)).kill("/quorate.mjs controllers/");
  }

  /** All hosts are online, one has a process of the guest, and none has a mark. */
  async function untilSettled(): Promise<LabHost> {
    const { lab, installed } = scene();
    const isSettled = async () => {
      const { state, nodeName, command, result } = (await installed.resource(NAME)).status ?? {};
      const isDone = state === "Started" && result?.uid === command?.uid && result?.outcome === "Ok";
      if (!isDone || lab.hosts.some(markOn)) return false;
      const processes = await Promise.all(lab.hosts.map((host) => processOf(host, NAME)));
      return lab.hosts.every(({ name }, i) => (processes[i] !== "") === (name === nodeName));
    };
    await Promise.all(lab.hosts.map((host) => untilOnline(installed, host, PATIENCE_MS)));
    await waitFor(isSettled, PATIENCE_MS, "the migration to be settled", { intervalMs: 500 });
    return hostOf(installed, NAME);
  }

  async function connect() {
    client?.[Symbol.dispose]();
    const connected = await RecordClient.connect(scene().lab, address);
    client = connected.client;
    return connected;
  }

  async function changeBallast(host: LabHost) {
    const { vmid } = (await scene().installed.guest(NAME)).status ?? {};
    const place = [`of=/srv/btrfs/vm-${vmid}-ballast/live/disk.raw`, "bs=1M", `count=${BALLAST_MIB}`];
    await host.run("dd", ["if=/dev/urandom", ...place, "iflag=fullblock", "conv=notrunc,fsync"]);
  }

  /** On the migration's link. */
  async function sentBy(host: LabHost): Promise<number> {
    return Number(await host.output("cat", ["/sys/class/net/eth1/statistics/tx_bytes"]));
  }

  async function withFault(t: TestContext, fault: Fault, phase: Phase) {
    const { lab, installed } = scene();
    const source = await untilSettled();
    const ends = { source, target: lab.host(`n${(source.number % 3) + 1}`) };
    const { client: writer, found: first } = await connect();
    const kept = { TheLastCopy: writer.acknowledged, TheCopyOfTheMigration: 0, AllRecords: 0, ItRunsOn: 0 };
    if (fault.lost === "source" && phase === "Disks") await installed.replicate(`${NAME}.n2`, PATIENCE_MS);
    if (phase === "Disks") await changeBallast(source);
    await writer.writesOn();
    kept.TheCopyOfTheMigration = writer.acknowledged;

    let migration = "";
    let marks: (string | undefined)[];
    {
      using _halted = await haltAt(phase, ends, async () => {
        const spec = { guestName: NAME, targetNodeName: ends.target.name, ...WAY, maxDowntimeMilliseconds: 1000 };
        const isSlow = phase === "Disks" || phase === "Memory";
        const before = await sentBy(source);
        migration = await beginMove(installed, { ...spec, ...(isSlow && { bandwidth: "6M" }) });
        const isUnderWay = async () => (await sentBy(source)) > before + 2 ** 22;
        if (phase === "Disks") await waitFor(isUnderWay, PATIENCE_MS, "a part of the disks", { intervalMs: 100 });
        const sends = ["wait", `migration/${migration}`, "--for=jsonpath={.status.phase}=Memory", "--timeout=150s"];
        if (phase === "Memory") await installed.kubectl(sends, { timeoutMs: PATIENCE_MS });
      });
      // On a busy machine the migration may have got further, or even ended.
      marks = [markOn(source), markOn(ends.target) ?? (phase === "Disks" ? undefined : "Resumed")];
      await fault.strike(ends);
    }

    const promise = promised(fault.lost, marks[1]);
    let found = first;
    try {
      if (promise === "ItRunsOn") {
        const isDecided = () => fault.lost === "source" || markOn(source) !== "Sending";
        await waitFor(isDecided, PATIENCE_MS, "the source to hand the guest over, or to give up");
        await writer.writesOn();
        kept.ItRunsOn = writer.acknowledged;
        found = await writer.check();
        assert.equal(found.boot, first.boot, "it has not booted again");
      } else {
        const lost = ends[fault.lost ?? "source"];
        await until("the failover", () => runsBeside(lost), PATIENCE_MS);
        kept.AllRecords = writer.acknowledged;
        ({ found } = await connect());
      }
    } finally {
      await fault.repair?.(ends);
    }
    for (const last of found.last) assert.ok(last >= kept[promise], `the records end at ${last} of ${kept[promise]}`);

    const host = await untilSettled();
    const ended = await untilMoveEnds(installed, migration);
    await client?.writesOn();
    const { acknowledged = 0 } = client ?? {};
    const last = await client?.check();
    assert.equal(last?.boot, found.boot, "it has not booted again");
    assert.ok(Math.min(...last.last) >= acknowledged, `the records end at ${last.last} of ${acknowledged}`);
    assert.equal(witnessOf(lab, SHARED).twice, undefined, "the guest met itself");
    const { reason, message } = findCondition(ended, "Succeeded") ?? {};
    t.diagnostic(`marks ${marks}, ${promise}, ${source.name} to ${host.name}, ${reason}: ${message}`);
  }

  /** Another host has answered the command to start the guest, after the loss was acted on. */
  async function runsBeside(lost: LabHost): Promise<boolean> {
    const { state, nodeName, command, result } = (await scene().installed.resource(NAME)).status ?? {};
    return state === "Started" && nodeName !== lost.name && result?.uid === command?.uid && result?.outcome === "Ok";
  }

  for (const phase of PHASES.toReversed())
    for (const [name, fault] of Object.entries(FAULTS))
      if (share(PHASES, { row: name, always: fault.lost ? HANDOVER : [] }).includes(phase))
        it(`${name} at ${phase}`, (t) => withFault(t, fault, phase));

  for (const [name, fault] of Object.entries(WITHOUT_API))
    for (const phase of share(HANDOVER, { row: name }))
      it(`${name} without the API server at ${phase}`, (t) => withFault(t, fault, phase));

  it("never had two processes that could run, and has a witness that still claims its disk", async () => {
    assert.equal(scene().watch.most, 1);
    const { count } = witnessOf(scene().lab, SHARED);
    await until("another claim", async () => witnessOf(scene().lab, SHARED).count !== count);
  });
});
