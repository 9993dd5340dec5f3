/**
 * The fence agents of the distribution against emulated devices. The host that they switch is a process of this test.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { after, afterEach, before, describe, test } from "node:test";
import type { FenceDevice } from "../../../crds/index.ts";
import { type Clock, systemClock } from "../../../lib/clock.ts";
import type { Secret } from "../../../lib/kube/index.ts";
import { localHost } from "../../host/index.ts";
import { FenceAgent, knownParameters } from "./fence-agent.ts";
import { deviceParameters } from "./parameters.ts";
import { switchOff } from "./switch-off.ts";
import { IpmiDevice, type Power, RedfishDevice } from "./testing/power/index.ts";

const missing = ["fence_ipmilan", "fence_redfish", "ipmi_sim", "ipmitool"].filter(
  (program) => spawnSync("sh", ["-c", `command -v ${program}`]).status !== 0,
);
const skip = missing.length > 0 ? `needs ${missing.join(", ")}` : false;

const account = { username: "quorate", password: "gehe-im'7" };
const secret = {
  data: { "bmc.username": btoa(account.username), "bmc.password": btoa(account.password) },
} as unknown as Secret;
const host = localHost();

/** A host that is a process, and dies with its power. */
class Machine implements Power {
  readonly #process: ChildProcess = spawn("sleep", ["600"], { stdio: "ignore" });

  isOn(): boolean {
    return this.#process.exitCode === null && this.#process.signalCode === null;
  }

  set(on: boolean): void {
    if (!on) this.#process.kill("SIGKILL");
  }
}

/** Runs twenty times as fast, to shorten the wait for a device that does nothing. */
const hurried: Clock = {
  ...systemClock,
  elapsedMs: () => systemClock.elapsedMs() * 20,
  sleep: (ms) => systemClock.sleep(ms / 20),
};

const machines: Machine[] = [];
const machine = () => {
  const made = new Machine();
  machines.push(made);
  return made;
};
afterEach(() => {
  for (const each of machines.splice(0)) each.set(false);
});

const agentOf = async (agent: string, parameters: Record<string, string>) => {
  const device: FenceDevice = { name: "bmc", agent, level: 1, parameters };
  const made = new FenceAgent(host, device, deviceParameters("n1", device, secret));
  made.requireKnown(await knownParameters(host, agent));
  return made;
};

const redfish = (port: number, more: Record<string, string> = {}) =>
  agentOf("fence_redfish", { ip: "127.0.0.1", ipport: `${port}`, ssl_insecure: "1", power_timeout: "1", ...more });

describe("fence_ipmilan", { skip }, () => {
  const port = 20_000 + (process.pid % 10_000);
  let power: Power;
  let device: IpmiDevice;
  before(async () => {
    power = { isOn: () => machines[0]?.isOn() ?? false, set: (on) => machines[0]?.set(on) };
    device = await IpmiDevice.start({ ...account, power, address: "127.0.0.1", port });
  });
  after(async () => device?.[Symbol.asyncDispose]());

  const ipmi = () =>
    agentOf("fence_ipmilan", {
      ip: "127.0.0.1",
      ipport: `${port}`,
      lanplus: "1",
      cipher: "3",
      privlvl: "operator",
      power_wait: "0",
    });

  test("powers a host off before it reports success", async () => {
    const victim = machine();
    const agent = await ipmi();
    assert.equal(await agent.status(10_000), "On");
    await switchOff([agent], async () => undefined, systemClock);
    assert.equal(victim.isOn(), false);
    assert.equal(await agent.status(10_000), "Off");
  });
});

describe("fence_redfish", { skip }, () => {
  test("switches a host off", async () => {
    const victim = machine();
    await using device = await RedfishDevice.start({ ...account, power: victim });
    await switchOff([await redfish(device.port)], async () => undefined, systemClock);
    assert.equal(victim.isOn(), false);
  });

  test("fails when its device accepts the command and does nothing", async () => {
    const victim = machine();
    await using device = await RedfishDevice.start({ ...account, power: { isOn: () => victim.isOn(), set: () => {} } });
    await assert.rejects(
      switchOff([await redfish(device.port)], async () => undefined, hurried),
      {
        reason: "DeviceFailed",
        message: /^the host still has power .* Timed out waiting to power OFF$/,
      },
    );
  });

  test("succeeds when its device switches late, after the command has failed", async () => {
    const victim = machine();
    const set = () => void setTimeout(() => victim.set(false), 3_000);
    await using device = await RedfishDevice.start({ ...account, power: { isOn: () => victim.isOn(), set } });
    await switchOff([await redfish(device.port)], async () => undefined, systemClock);
    assert.equal(victim.isOn(), false);
  });

  test("does not block fencing when its device hangs, and leaks no password when it is refused", async () => {
    await using hanging = await RedfishDevice.start({ ...account, power: machine(), hangs: true });
    const agent = await redfish(hanging.port);
    await assert.rejects(agent.status(1_500), { message: /\(fence_redfish, status\): no answer within 1.5 s$/ });
    await using other = await RedfishDevice.start({ ...account, password: "another", power: machine() });
    await assert.rejects((await redfish(other.port)).status(10_000), ({ message }: Error) => {
      assert.match(message, /^fence device bmc \(fence_redfish, status\): ./);
      return !message.includes("gehe");
    });
  });
});
