import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Guest } from "../../../crds/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { GuestRecords, readGuestRecords, recordOf, writeGuestRecord } from "./guest-records.ts";

const FOLDER = "/var/lib/quorate/guests";
const guest = (more: { uid?: string; vmid?: number; adoptedFrom?: string[] }): Guest =>
  ({
    metadata: { name: "web", ...(more.uid === undefined ? {} : { uid: more.uid }) },
    spec: {},
    status: {
      ...(more.vmid === undefined ? {} : { vmid: more.vmid }),
      ...(more.adoptedFrom === undefined ? {} : { adoptedFrom: more.adoptedFrom }),
    },
  }) as Guest;

describe("what a host remembers of a guest", () => {
  it("is its id and the objects it ran for, the present one first and once", () => {
    assert.deepEqual(recordOf(guest({ uid: "u1", vmid: 100 })), { guest: "web", vmid: 100, uids: ["u1"], volumes: [] });
    const again = guest({ uid: "u2", vmid: 100, adoptedFrom: ["u1", "u2", "u0"] });
    assert.deepEqual(recordOf(again)?.uids, ["u2", "u1", "u0"]);
    const often = guest({ uid: "u", vmid: 100, adoptedFrom: Array.from({ length: 40 }, (_, n) => `u${n}`) });
    assert.deepEqual([recordOf(often)?.uids.length, recordOf(often)?.uids[0]], [16, "u"]);
  });

  it("keeps the volumes of a stopped guest through two adoptions, and not for another guest of its name", async () => {
    using host = new FakeHost();
    const volumes = [{ name: "root", storageName: "tank" }];
    await writeGuestRecord(host, "lab", { guest: "web", vmid: 100, uids: ["u1"], volumes, generation: 7 });
    await new GuestRecords(host, "lab").adopted(guest({ uid: "u2", vmid: 100, adoptedFrom: ["u1"] }));
    await new GuestRecords(host, "lab").adopted(guest({ uid: "x2", vmid: 100, adoptedFrom: ["x1"] }));
    assert.deepEqual(await readGuestRecords(host, "lab"), [{ guest: "web", vmid: 100, uids: ["u2", "u1"], volumes }]);
    const third = guest({ uid: "u3", vmid: 100, adoptedFrom: ["u2"] });
    assert.deepEqual((await new GuestRecords(host, "lab").complete(third, false)).status.volumes, volumes);
  });

  it("keeps the storages of a start when the adoption is recorded at the same time", async () => {
    using host = new FakeHost();
    const on = (storageName: string) => [{ name: "root", storageName }];
    await writeGuestRecord(host, "lab", { guest: "web", vmid: 100, uids: ["u1"], volumes: on("former") });
    const started = guest({ uid: "u2", vmid: 100, adoptedFrom: ["u1"] });
    started.status.volumes = on("tank");
    const [guestRecords, writeFile] = [new GuestRecords(host, "lab"), host.writeFileAtomic.bind(host)];
    let adoption: Promise<void> | undefined;
    let writes = Promise.resolve();
    host.writeFileAtomic = (...args) => {
      adoption ??= guestRecords.adopted(started);
      writes = writes.then(() => setImmediate()).then(() => writeFile(...args));
      return writes;
    };
    await guestRecords.keep(started, { isStart: true });
    await (adoption ?? assert.fail());
    assert.deepEqual((await guestRecords.complete(started, true)).status.volumes, on("tank"));
  });

  it("is empty while the object has no id", () => {
    assert.equal(recordOf(guest({ uid: "u1" })), undefined);
    assert.equal(recordOf(guest({ vmid: 100 })), undefined);
  });

  it("is forgotten with a removal of its vmid and uid, so that its name is free", async () => {
    using host = new FakeHost();
    await writeGuestRecord(host, "lab", { guest: "web", vmid: 100, uids: ["u2", "u1"] });
    const guestRecords = new GuestRecords(host, "lab");
    await guestRecords.forget({ vmid: 100, uid: "other" });
    await guestRecords.forget({ vmid: 101, uid: "u1" });
    assert.equal((await readGuestRecords(host, "lab")).length, 1);
    await guestRecords.forget({ vmid: 100, uid: "u1" });
    assert.deepEqual(await readGuestRecords(host, "lab"), []);
  });

  it("is found again by namespace, with the last record of each guest", async () => {
    using host = new FakeHost();
    assert.deepEqual(await readGuestRecords(host, "lab"), []);
    await writeGuestRecord(host, "lab", { guest: "web", vmid: 100, uids: ["u1"] });
    await writeGuestRecord(host, "lab", { guest: "web", vmid: 100, uids: ["u2", "u1"] });
    await writeGuestRecord(host, "lab", { guest: "db", vmid: 101, uids: ["u3"] });
    await writeGuestRecord(host, "lab-2", { guest: "web", vmid: 102, uids: ["u4"] });
    assert.deepEqual(await readGuestRecords(host, "lab"), [
      { guest: "db", vmid: 101, uids: ["u3"] },
      { guest: "web", vmid: 100, uids: ["u2", "u1"] },
    ]);
  });

  it("skips records that are invalid or in another guest's file, and keeps the rest", async () => {
    using host = new FakeHost();
    const put = (name: string, text: string) => host.writeFileAtomic(`${FOLDER}/${name}`, text, { mode: 0o600 });
    const web = { guest: "web", vmid: 100, uids: ["u1"] };
    await put("lab.empty.json", "");
    await put("lab.half.json", '{"guest":"half","vmid":1');
    await put("lab.null.json", "null");
    await put("lab.text.json", JSON.stringify({ ...web, guest: "text", vmid: "100" }));
    await put("lab.volumes.json", JSON.stringify({ ...web, guest: "volumes", volumes: [null] }));
    await put("lab.uids.json", JSON.stringify({ ...web, guest: "uids", uids: [7] }));
    await put("lab.copied.json", JSON.stringify(web));
    await put("lab.web.json.bak", JSON.stringify(web));
    await put("lab.web.json", JSON.stringify(web));
    assert.deepEqual(await readGuestRecords(host, "lab"), [{ ...web, guest: "volumes" }, web]);
  });
});
