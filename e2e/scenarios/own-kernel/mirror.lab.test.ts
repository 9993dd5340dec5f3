/** The host n3 becomes a second site, so no other scenario can use the lab afterwards. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { whyNoLab } from "../../lab/index.ts";
import { Administrator, createCluster } from "../all-features.ts";
import { RecordClient } from "../live-clients.ts";
import { ownCluster, SETTINGS, until } from "./cluster.ts";
import { mixedMachine } from "./guests.ts";
import { installAgent } from "./install.ts";

describe("a mirror of ZFS files, a zvol, btrfs and an encrypted dataset", { skip: whyNoLab() ?? false }, () => {
  const cluster = ownCluster();

  it("is promoted, and brings back what was written at the other site", async () => {
    const [east, west] = [cluster(), new Administrator(cluster().lab, "west")];
    await east.kubectl("delete clusternode n3 --ignore-not-found");
    await createCluster(west, ["n3"], SETTINGS);
    await installAgent(east.lab, "n3", "west");
    const guest = await mixedMachine(east, "mirrored", []);
    const accepted = "--guests mirrored --storage tank,blocks,trees,secret --bridge br0 --room 2Gi --allow HostFiles";
    const addresses = "--address 10.6.0.1,10.6.0.2 --peer-address 10.6.0.3";
    await east.quorate(`peer pair west --peer-namespace west --as east ${addresses} ${accepted}`);
    await east.quorate("mirror create all mirrored");
    const note = await guest.write();
    const address = await guest.address();
    using first = (await guest.connect()).client;
    await first.writesOn();
    await until("a possible promotion", () => west.quorate("promote mirrored --dry-run"));
    await west.quorate("promote mirrored");
    const there = await RecordClient.connect(east.lab, address);
    using second = there.client;
    assert.ok(Math.min(...there.found.last) >= first.acknowledged);
    await second.writesOn();
    await east.quorate("promote mirrored");
    const { client, found } = await guest.connect();
    client[Symbol.dispose]();
    assert.ok(Math.min(...found.last) >= second.acknowledged);
    assert.equal(await guest.read(), note);
  });
});
