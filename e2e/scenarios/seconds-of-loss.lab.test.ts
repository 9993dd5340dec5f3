import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { systemClock } from "../../lib/clock.ts";
import { sized } from "../../lib/testing/long.ts";
import { type Lab, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { LabVolume, STORAGES } from "./lab-volume.ts";
import { sceneOf } from "./scene.ts";
import { untilOnline } from "./shared-guest.ts";

const skip = whyNoLab() ?? false;
const ROUNDS = Number(process.env.QUORATE_ROUNDS ?? sized(1, 10));
const MOST_LOST_MS = 10_000;
const { disk } = new LabVolume("trees", 100);

/** One record in each sector. Each that is durable also goes to shared storage, which no failover takes back. */
const WRITER = `n=$(tr -d '\\0' <${disk} | wc -l)
while :; do
  record="$n $(uname -n) $(date +%s%3N)"
  echo "$record" | dd of=${disk} seek=$n conv=sync,notrunc,fsync status=none && echo "$record" >>/srv/shared/records
  n=$((n + 1))
  sleep 0.2
done
`;

async function install(lab: Lab): Promise<Installed> {
  const installed = await Installed.install(lab);
  for (const host of lab.hosts) {
    await host.run("tee", ["/etc/writer.sh"], { input: WRITER });
    await host.run("tee", ["/etc/systemd/system/writer.service"], {
      input: "[Service]\nExecStart=sh /etc/writer.sh\n",
    });
    await host.run("sync", ["/etc/writer.sh", "/etc/systemd/system/writer.service"]);
  }
  await installed.applyCluster({ storages: STORAGES });
  const volumes = [{ name: "root", storageName: "trees", size: "16Mi" }];
  const metadata = { name: "web1" };
  await installed.apply(
    {
      kind: "Guest",
      metadata,
      spec: { vmid: 100, initialNodeName: "n1", service: { unit: "writer.service" }, volumes },
    },
    { kind: "HAResource", metadata, spec: { state: "Started", failback: "Never" } },
    ...["n2", "n3"].map((targetNodeName) => ({
      kind: "ReplicationJob",
      metadata: { name: `web1.${targetNodeName}` },
      spec: { guestName: "web1", targetNodeName, intervalSeconds: 5 },
    })),
  );
  return installed;
}

const lines = (text: string) => text.split("\n").filter(Boolean);
const timeOf = (record = "") => Number(record.split(" ")[2]);

describe("a guest that is replicated every 5 seconds", { skip }, () => {
  const scene = sceneOf("seconds-of-loss", install);

  /** Ends its host, and brings it back. @returns the milliseconds of records that the guest lacks on its next host */
  async function lose(how: "power" | "shutdown"): Promise<number> {
    const { lab, installed } = scene();
    const sinceMs = systemClock.wallMs();
    const from = lab.host(await installed.untilRunning("web1", 180_000));
    const areCopied = async () =>
      (await installed.jobs()).every(
        ({ status }) => status?.sourceNodeName === from.name && status.state === "Idle" && status.lastSyncTime,
      );
    await waitFor(areCopied, 120_000, "both jobs to have run", { intervalMs: 1_000 });
    await systemClock.sleep(Math.max(0, sinceMs + 6_000 - systemClock.wallMs()) + Math.random() * 10_000);
    if (how === "power") await from.powerOff();
    else await from.shutdown(120_000);

    const written = () => lines(readFileSync(join(lab.shared, "records"), "utf8"));
    const elsewhere = () => lab.hosts.find((host) => host !== from && written().at(-1)?.includes(` ${host.name} `));
    const to = await waitFor(elsewhere, 180_000, "records of another host", { intervalMs: 500 });
    const present = lines(await to.output("sh", ["-c", `tr -d '\\0' <${disk}`]));
    assert.ok(
      present.every((record, n) => record.startsWith(`${n} `)),
      "the records have a gap",
    );
    const last = (records: string[]) => timeOf(records.findLast((record) => record.includes(` ${from.name} `)));
    const lostMs = Math.max(0, last(written()) - last(present));
    console.log(`    ${how}: ${from.name} to ${to.name}, ${lostMs} ms of records are missing`);
    await from.powerOn();
    await untilOnline(installed, from);
    return lostMs;
  }

  it(`loses at most 10 s of records in each of ${ROUNDS} power cuts at random moments`, async () => {
    const lost = [];
    for (let round = 0; round < ROUNDS; round++) lost.push(await lose("power"));
    assert.ok(Math.max(...lost) <= MOST_LOST_MS, `lost ${lost.join(", ")} ms`);
  });

  it("loses nothing when its host is shut down", async () => {
    assert.equal(await lose("shutdown"), 0);
  });
});
