/** A client commits numbered transactions to SQLite, whose disk is on the storage that QUORATE_DATABASE_ON names. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { findCondition, IN_SYNC } from "../../../crds/index.ts";
import { systemClock as clock } from "../../../lib/clock.ts";
import { sized } from "../../../lib/testing/long.ts";
import { whyNoLab, writeSqliteGuest } from "../../lab/index.ts";
import { addImage } from "../live-guest.ts";
import { ownCluster, until } from "./cluster.ts";
import { MACHINE, Machine } from "./guests.ts";

const ROUNDS = Number(process.env.QUORATE_ROUNDS ?? sized(1, 5));
const STORAGE = process.env.QUORATE_DATABASE_ON ?? "tank";
const SPEC = {
  ...MACHINE,
  // Without its channel, the image's guest agent prints errors on the console.
  machine: { ...MACHINE.machine, image: "sqlite", agent: "Enabled" },
  // This image ignores the power button.
  stopTimeoutSeconds: 60,
  volumes: [
    { name: "root", storageName: STORAGE, size: "64Mi" },
    { name: "notes", storageName: STORAGE === "tank" ? "trees" : "secret", size: "16Mi" },
  ],
};

describe(`a synchronous job on the storage ${STORAGE}`, { skip: whyNoLab() ?? false }, () => {
  const cluster = ownCluster();
  let guest: Machine;
  before(async () => {
    const { lab, installed } = cluster();
    const image = join(lab.shared, `sqlite-${STORAGE}.raw`);
    await writeSqliteGuest(image);
    await addImage(lab.hosts, "sqlite.raw", image);
    guest = await new Machine(cluster(), `db-${STORAGE}`).ensure(SPEC, ["n2"]);
    await installed.patch("replicationjob", `${guest.name}.n2`, { mode: "Synchronous" });
  });

  async function isInSync(): Promise<boolean> {
    const { synchronous, nodeName } = (await guest.get()).status;
    if (synchronous?.state !== "InSync" || synchronous.sourceNodeName !== nodeName) return false;
    return findCondition((await guest.jobs())[0], IN_SYNC)?.status === "True";
  }

  for (let round = 1; round <= ROUNDS; round++)
    it(`loses no transaction in power cut ${round}`, async (t) => {
      using client = (await guest.connect()).client;
      await until("the job to be in sync", isInSync);
      const [source, note] = [await guest.host(), await guest.write()];
      // Without pauses, the cut meets a transaction.
      client.pauseMs = 0;
      await client.writesOn();
      await clock.sleep(Math.random() * 3_000);
      await source.powerOff();
      await until("the failover", async () => (await guest.get()).status.nodeName !== source.name);
      const [{ client: next, found }] = await Promise.all([
        guest.host(source).then(() => guest.connect()),
        source.powerOn(),
      ]);
      next[Symbol.dispose]();
      t.diagnostic(`${client.acknowledged} transactions were acknowledged, and ${found.last} are there`);
      assert.ok(found.last[0] >= client.acknowledged, "the database is damaged, or lacks transactions");
      assert.equal(await guest.read(), note);
      const { lastFailover } = (await cluster().installed.resource(guest.name)).status;
      assert.deepEqual([lastFailover.sourceNodeName, lastFailover.lossless], [source.name, true]);
    });
});
