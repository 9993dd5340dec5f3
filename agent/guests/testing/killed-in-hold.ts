/** An agent that is killed while it holds a running machine. Arguments: the root of the host's files, and the guest's definition as JSON. */
import { ManualClock } from "../../../kube/testing/manual-clock.ts";
import { hostBehind } from "../../host/local-host.ts";
import { runtimeFolder } from "../names.ts";
import { QmpClient } from "../qemu/qmp.ts";
import { SnapshotHolds } from "../qemu/snapshot-holds.ts";

const [root = "", guest = ""] = process.argv.slice(2);
const host = hostBehind([], root);
await new SnapshotHolds({
  host,
  clock: new ManualClock(),
  state: async () => ({ state: "Running" }),
  withQmp: async (key, work) => work(await QmpClient.connect(host.path(runtimeFolder(key)), "qmp.sock")),
}).hold(JSON.parse(guest), "Pause");
process.kill(process.pid, "SIGKILL");
