/** The link and the data path of an agent's mirrors, as a process at one site. Nothing is recorded. */
import { podHost } from "../../../agent/host/index.ts";
import { FixedSite, type Pairing } from "../../../agent/mirrors/testing/index.ts";
import { openStorage } from "../../../agent/storage/drivers/testing/open-storage.ts";
import { answerParent } from "../child.ts";

const [pid, vmid] = process.argv.slice(2).map(Number) as [number, number];
const host = podHost(pid);
const site = new FixedSite(host, openStorage(host, { name: "tank", type: "ZFS", dataset: "tank/guests" }), vmid);

answerParent({
  pair: (pairing: Pairing) => site.pair(pairing).then(() => site.linked()),
  send: async () => {
    const result = await site.send();
    if (result.outcome === "Failed") throw new Error(result.log.join("\n"));
  },
});
