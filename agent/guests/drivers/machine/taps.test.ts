import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { plug } from "./taps.ts";

test("a tap with a VLAN leaves the bridge's default VLAN before it comes up", async () => {
  using host = new FakeHost().on(["ip"], "").on(["bridge"], "");
  for (const [name, value] of Object.entries({ mtu: 1500, "bridge/vlan_filtering": 1, "bridge/default_pvid": 1 }))
    await host.writeFileAtomic(`/sys/class/net/br0/${name}`, `${value}\n`, { mode: 0o644 });
  await plug(host, [{ name: "lan", bridge: "br0", vlan: 20, device: "q100n0", macAddress: "52:54:00:00:00:01" }], 7);
  assert.deepEqual(host.commands.slice(-5), [
    "ip link set dev q100n0 down address fe:54:00:00:00:01 mtu 1500",
    "ip link set dev q100n0 master br0",
    "bridge vlan del dev q100n0 vid 1",
    "bridge vlan add dev q100n0 vid 20 pvid untagged",
    "ip link set dev q100n0 up",
  ]);
});
