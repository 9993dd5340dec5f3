import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { IpmiDevice } from "../../agent/ha/fencing/testing/power/index.ts";
import type { Lab, LabHost } from "../lab/index.ts";
import type { Scene } from "./scene.ts";
import { hostOf, SHARED } from "./shared-guest.ts";
import { Timeline, untilRecovered } from "./timeline.ts";
import { witnessOf } from "./twice.ts";

const ACCOUNT = { username: "quorate", password: "geheim-7" };
/** The address of the lab's control plane, which every host reaches. */
const ADDRESS = "10.6.0.254";

/** Fences a host through IPMI, with Debian's fence agents on the other hosts. */
export function fenceDeviceScenarios(scene: () => Scene): void {
  it("a host that is cut off is switched off by its fence device, and its guest starts elsewhere at once", async () => {
    const { lab, installed, watch } = scene();
    await installed.untilRunning("web1", 90_000);
    const host = await hostOf(installed);
    let timeline = new Timeline("");
    await using _ = await deviceOf(host, lab, () => timeline.mark("switched off"));
    const data = { "ipmi.username": ACCOUNT.username, [`${host.name}.ipmi.password`]: ACCOUNT.password };
    const metadata = { name: "quorate-fence-devices" };
    await installed.kubectl(["apply", "-f", "-"], {
      input: JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata, stringData: data }),
    });
    const parameters = { ip: ADDRESS, lanplus: "1", cipher: "3", privlvl: "operator", power_wait: "0" };
    const device = { name: "ipmi", agent: "fence_ipmilan", parameters };
    const patch = (fencing: object | null) =>
      installed.kubectl([
        "patch",
        "clusternode",
        host.name,
        "--type=merge",
        "-p",
        JSON.stringify({ spec: { fencing } }),
      ]);
    await patch({ mode: "Hardware", devices: [device] });
    try {
      timeline = new Timeline("cut off, with a fence device");
      await host.cut();
      await untilRecovered(installed, host, timeline);
      timeline.record();
      assert.equal((await installed.node(host.name)).status?.fence?.lastFence?.by, "ipmi");
      assert.equal(host.isOn(), false);
    } finally {
      await patch(null);
    }
    assert.equal(watch.most, 1);
    assert.equal(witnessOf(lab, SHARED).twice, undefined);
  });
}

/** The management controller of a lab's host, in the network of the lab. */
function deviceOf(host: LabHost, lab: Lab, onOff: () => void): Promise<IpmiDevice> {
  const set = async (on: boolean) => {
    if (on) return host.powerOn();
    await host.powerOff();
    onOff();
  };
  const pidFile = join(lab.shared, "ipmi.pid");
  const start = async (command: string, args: readonly string[]) => {
    const run = `echo $$ >"$0"; exec "$@" </dev/null >/dev/null 2>&1`;
    await lab.run("setsid", ["--fork", "sh", "-c", run, pidFile, command, ...args]);
    return () => void process.kill(Number(readFileSync(pidFile, "utf8")), "SIGKILL");
  };
  return IpmiDevice.start({ ...ACCOUNT, power: { isOn: () => host.isOn(), set }, address: ADDRESS, port: 623, start });
}
