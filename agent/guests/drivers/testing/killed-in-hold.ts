/**
 * An agent that is killed while it holds a running machine. Arguments: the root of the host's files, and the guest's
 * definition as JSON.
 */
import { ManualClock } from "../../../../lib/kube/testing/manual-clock.ts";
import { createHost } from "../../../host/local-host.ts";
import { SnapshotHolds } from "../machine/snapshot-holds.ts";
import { Monitors } from "../qemu/monitors.ts";

const [root = "", guest = ""] = process.argv.slice(2);
const host = createHost([], root);
const monitors = new Monitors(host);
await new SnapshotHolds(
  {
    host,
    clock: new ManualClock(),
    state: async () => ({ state: "Running" }),
    withQmp: (key, work) => monitors.with(key, work),
  },
  (key) => monitors.agent(key),
).hold(JSON.parse(guest), "Pause");
process.kill(process.pid, "SIGKILL");
