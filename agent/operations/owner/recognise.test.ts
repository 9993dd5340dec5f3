import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pino } from "pino";
import type { Guest } from "../../../crds/index.ts";
import { systemClock } from "../../../lib/clock.ts";
import { QuorateError } from "../../../lib/errors.ts";
import { type Guests, readGuestRecords } from "../../guests/drivers/index.ts";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { OwnerWithFakeDisks } from "./testing/owner.ts";

const guest = (name: string, more: { node?: string; uid?: string; adoptedFrom?: string[] } = {}): Guest =>
  ({
    metadata: { name, uid: more.uid ?? `uid-${name}` },
    spec: { volumes: [{ name: "root", storageName: "tank" }] },
    status: {
      nodeName: more.node ?? "n1",
      vmid: 100,
      ...(more.adoptedFrom === undefined ? {} : { adoptedFrom: more.adoptedFrom }),
    },
  }) as unknown as Guest;

/** @param given what was asked of the storage: `<from> -> <to>` */
function owner(host: FakeHost, given: string[], clock = systemClock): OwnerWithFakeDisks {
  const made = new OwnerWithFakeDisks({
    clock,
    log: pino({ level: "silent" }),
    host,
    node: "n1",
    namespace: "lab",
    drivers: {} as Guests,
    guest: () => undefined,
    abortReceives: async () => undefined,
    sendVolumes: async () => undefined,
    finalSync: async () => undefined,
    permit: () => assert.fail("nothing is started"),
  });
  const changeOwner = async (_id: unknown, from: readonly string[], to: string) => given.push(`${from} -> ${to}`) > 0;
  made.storages.played = () => ({ changeOwner });
  return made;
}

describe("a guest's identity on a host", () => {
  it("is stored while the guest is bound and running here, and kept afterwards", async () => {
    using host = new FakeHost();
    const made = owner(host, []);
    await made.recognise([guest("web"), guest("stray", { node: "n2" }), guest("off")], ["web", "stray"]);
    const web = { guest: "web", vmid: 100, uids: ["uid-web"], volumes: [{ name: "root" }] };
    assert.deepEqual(await readGuestRecords(host, "lab"), [web]);
    await made.recognise([], []);
    assert.deepEqual(await readGuestRecords(host, "lab"), [web]);
    await made.recognise([guest("web", { uid: "u2", adoptedFrom: ["uid-web"] })], ["web"]);
    assert.deepEqual(await readGuestRecords(host, "lab"), [{ ...web, uids: ["u2", "uid-web"] }]);
  });

  it("is updated on local disks once per Guest object, even if the guest runs elsewhere", async () => {
    using host = new FakeHost();
    const given: string[] = [];
    const made = owner(host, given);
    const adopted = guest("web", { node: "n2", uid: "u2", adoptedFrom: ["u1"] });
    for (let pass = 0; pass < 3; pass += 1) await made.recognise([adopted, guest("new")], []);
    assert.deepEqual(given, ["u1 -> u2"]);
    await made.recognise([guest("web", { node: "n2", uid: "u3", adoptedFrom: ["u2", "u1"] })], []);
    assert.deepEqual(given, ["u1 -> u2", "u2,u1 -> u3"]);
  });

  it("is updated again when the status names another storage, or a volume returns to the spec", async () => {
    using host = new FakeHost();
    const given = new Set();
    const made = owner(host, []);
    made.storages.played = (storage) => ({ changeOwner: async ({ volume }) => given.add(`${storage}/${volume}`) });
    const adopted = guest("web", { adoptedFrom: ["u1"] });
    const moved = { ...adopted, status: { ...adopted.status, volumes: [{ name: "root", storageName: "fast" }] } };
    const edited = { ...moved, spec: { volumes: [...moved.spec.volumes, { name: "data", storageName: "tank" }] } };
    for (const each of [adopted, moved, edited]) await made.recognise([each], []);
    assert.deepEqual([...given], ["tank/root", "fast/root", "tank/data"]);
  });

  it("is retried with backoff on a missing storage, without blocking other guests", async () => {
    using host = new FakeHost();
    const given: string[] = [];
    let now = 0;
    const made = owner(host, given, { ...systemClock, elapsedMs: () => now });
    const { played } = made.storages;
    const guests = [guest("db", { adoptedFrom: ["u1"] }), guest("web")];
    made.storages.played = () => ({
      changeOwner: () => Promise.reject(new QuorateError("StorageMissing", "not mounted")),
    });
    await made.recognise(guests, ["web"]);
    assert.equal((await readGuestRecords(host, "lab"))[0].guest, "web");
    made.storages.played = played;
    await made.recognise(guests, ["web"]);
    assert.deepEqual(given, []);
    now += 2_000;
    await made.recognise(guests, ["web"]);
    assert.deepEqual(given, ["u1 -> uid-db"]);
  });
});
