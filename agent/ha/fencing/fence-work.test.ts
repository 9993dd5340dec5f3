/** An agent that is ordered to power n1 off, with fake fence agents. */
import assert from "node:assert/strict";
import { afterEach, describe, test } from "node:test";
import { pino } from "pino";
import type { ClusterNode, FenceDevice, FenceOrder } from "../../../crds/index.ts";
import type { KubeApi, Lease } from "../../../lib/kube/index.ts";
import { ManualClock } from "../../../lib/kube/testing/index.ts";
import { CommandError } from "../../host/index.ts";
import { type FakeAnswer, FakeHost } from "../../host/testing/fake-host.ts";
import { FenceWork } from "./fence-work.ts";
import { DeviceOpener } from "./open-devices.ts";

const PASSWORD = "geheim-7";
const METADATA = `<parameter name="ip"/><parameter name="password"/><action name="off"/><action name="status"/>`;
const ipmi: FenceDevice = { name: "ipmi", agent: "fence_ipmilan", level: 1, parameters: { ip: "10.9.0.1" } };
const pdu: FenceDevice = { name: "pdu", agent: "fence_apc", level: 1 };
const asked: FenceOrder = { uid: "u1", nodeName: "n2", level: 1, boot: "n1/b@3", renewTime: "t1", failures: 0 };

class Scene {
  readonly host = new FakeHost();
  readonly clock = new ManualClock();
  readonly log: string[] = [];
  order: FenceOrder | undefined = asked;
  devices = [ipmi];
  lease = { holderIdentity: "n1/b", leaseTransitions: 3, renewTime: "t1" };
  quorate = true;
  members: string[] = [];
  /** In order, what each device is asked. */
  readonly done: string[] = [];
  readonly work: FenceWork;

  constructor() {
    const text = { write: (line: string) => void this.log.push(line) };
    const get = async ({ kind }: { kind: string }) =>
      kind === "Lease"
        ? ({ metadata: { name: "" }, spec: this.lease } as unknown as Lease)
        : kind === "Secret"
          ? { data: { "ipmi.password": btoa(PASSWORD) } }
          : this.node;
    const client = { get } as unknown as Pick<KubeApi, "get">;
    this.work = new FenceWork({
      node: "n2",
      namespace: "lab",
      client,
      devices: new DeviceOpener({ host: this.host, secrets: client }),
      clock: this.clock,
      log: pino({}, text),
      nodes: () => [this.node],
      quorate: () => this.quorate,
      members: () => this.members,
      report: async () => {},
    });
  }

  get node(): ClusterNode {
    return {
      metadata: { name: "n1", generation: 1 },
      spec: { fencing: { devices: this.devices } },
      status: { fence: { ...(this.order === undefined ? {} : { order: this.order }) } },
    } as unknown as ClusterNode;
  }

  /** What the fence agent of this name answers to `off` and to each `status`; the last status stays. */
  plays(agent: string, off: FakeAnswer, ...statuses: FakeAnswer[]): this {
    this.host.on([agent], (_, { input = "" }) => {
      const action = /^action=(\w+)\n/.exec(input.toString())?.[1] ?? "";
      if (action === "metadata") return METADATA;
      this.done.push(`${agent} ${action}`);
      if (action === "off") return off;
      return (statuses.length > 1 ? statuses.shift() : statuses[0]) ?? "";
    });
    return this;
  }

  async answer(): Promise<string> {
    this.work.reconcile();
    for (let second = 0; second < 60 && this.work.answers.length === 0; second += 1) {
      await new Promise((resolve) => setImmediate(resolve));
      await this.clock.advance(1000);
    }
    const [answer] = this.work.answers;
    return `${answer?.outcome}: ${answer?.message}`;
  }
}

const on = "Status: ON\n";
const off = { stdout: "Status: off\n", exitCode: 2 };
const scenes: Scene[] = [];
const scene = () => {
  const made = new Scene();
  scenes.push(made);
  return made;
};
afterEach(() => {
  for (const made of scenes.splice(0)) made.host[Symbol.dispose]();
});

describe("an agent that is ordered to switch a host off", () => {
  test("queries the device, powers off, and trusts only the status after that", async () => {
    const one = scene().plays("fence_ipmilan", "Success: Powered OFF\n", on, on, on, off);
    assert.equal(await one.answer(), "Off: ipmi confirmed that it is off");
    const asks = ["status", "off", "status", "status", "status"].map((action) => `fence_ipmilan ${action}`);
    assert.deepEqual(one.done, asks);
    one.work.reconcile();
    await one.clock.advance(5_000);
    assert.deepEqual(one.done, asks, "an order is carried out once");
    one.order = undefined;
    assert.deepEqual(one.work.answers, [], "nobody asks any more");
  });

  test("passes the password only on standard input, and never reveals it, even if the fence agent prints it", async () => {
    const words = `ERROR: Unable to run ipmitool -P ${PASSWORD}\nConnection lost`;
    const failed = new CommandError("CommandFailed", words, { exitCode: 1, stdout: words, stderr: words });
    const one = scene().plays("fence_ipmilan", "", failed);
    assert.equal(await one.answer(), "Failed: fence device ipmi (fence_ipmilan, status): Connection lost");
    assert.ok(one.host.options.some(({ input }) => input?.toString().includes(`password=${PASSWORD}\n`)));
    assert.ok(!one.host.commands.join().includes(PASSWORD));
    assert.ok(!one.log.join().includes(PASSWORD));
    assert.deepEqual(one.done, ["fence_ipmilan status"], "what cannot be asked is not switched");
  });

  test("fails if the device accepts the command and does nothing", async () => {
    const one = scene().plays("fence_ipmilan", "Success: Powered OFF\n", on);
    assert.match(await one.answer(), /^Failed: the host still has power 41 s after the order to ipmi$/);
  });

  test("gives a slow device the time of its spec, and refuses a delay that cannot fit", async () => {
    const slow = scene().plays("fence_ipmilan", "", on, off);
    slow.devices = [{ ...ipmi, timeoutSeconds: 20 }];
    assert.match(await slow.answer(), /^Off/);
    assert.deepEqual(slow.host.options.map(({ timeoutMs }) => timeoutMs).slice(-3), [20_000, 67_000, 20_000]);
    const delayed = scene().plays("fence_ipmilan", "", on, off);
    delayed.devices = [{ ...ipmi, parameters: { delay: "20" } }];
    assert.match(await delayed.answer(), /^Failed: .*parameter delay is above 7 s; remove it/);
  });

  test("does not take a timeout, an error or other output for off", async () => {
    const silent = new CommandError("CommandTimeout", "", { stdout: "", stderr: "" });
    for (const status of [silent, "", "off", "Status: UNKNOWN\n", "Status: OFFLINE\n"]) {
      const one = scene().plays("fence_ipmilan", "", on, status);
      assert.match(await one.answer(), /^Failed: the host still has power/);
    }
  });

  test("switches all devices of a level, and needs all of them to report off in one poll", async () => {
    const two = scene();
    two.devices = [ipmi, pdu];
    two.plays("fence_ipmilan", "", on, off, on, off).plays("fence_apc", "", on, on, off);
    assert.equal(await two.answer(), "Off: ipmi, pdu confirmed that it is off");
    assert.equal(two.done.filter((each) => each === "fence_apc status").length, 4);
    const one = scene();
    one.devices = [ipmi, pdu];
    one
      .plays("fence_ipmilan", "", on, off)
      .plays("fence_apc", "", new CommandError("CommandNotFound", "", { stdout: "", stderr: "" }));
    assert.match(await one.answer(), /^Failed: fence device pdu .* apt install fence-agents$/);
    assert.ok(!one.done.join().includes("off"), "neither is switched");
  });

  test("leaves the host alone if it has returned or rebooted, or the order was withdrawn", async () => {
    const changes: readonly [string, (one: Scene) => void][] = [
      ["has renewed its Lease", (one) => (one.lease = { ...one.lease, renewTime: "t2" })],
      ["another boot", (one) => (one.lease = { ...one.lease, holderIdentity: "n1/next" })],
      ["another boot", (one) => (one.lease = { ...one.lease, leaseTransitions: 4 })],
      ["a member again", (one) => (one.members = ["n1"])],
      ["no quorum", (one) => (one.quorate = false)],
    ];
    for (const [why, change] of changes) {
      const one = scene().plays("fence_ipmilan", "", on);
      change(one);
      assert.match(await one.answer(), new RegExp(`^Failed: n1 is left alone: .*${why}`));
      assert.deepEqual(one.done, ["fence_ipmilan status"]);
    }
  });

  test("sends no password to a fence agent that would log it as an unknown option", async () => {
    const one = scene();
    one.devices = [{ ...ipmi, parameters: { adress: "10.9.0.1" } }];
    one.plays("fence_ipmilan", "", on);
    assert.equal(
      await one.answer(),
      "Failed: fence device ipmi: fence_ipmilan has no parameter adress; see man fence_ipmilan on a host",
    );
    assert.deepEqual(one.done, []);
  });
});
