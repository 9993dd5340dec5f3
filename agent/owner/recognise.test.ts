import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pino } from "pino";
import type { Guest } from "../../crds/index.ts";
import { systemClock } from "../../lib/clock.ts";
import { type Guests, remembered } from "../guests/index.ts";
import { FakeHost } from "../host/testing/fake-host.ts";
import { OwnerOfPlayedDisks } from "./testing/owner.ts";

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
function owner(host: FakeHost, given: string[]): OwnerOfPlayedDisks {
  const made = new OwnerOfPlayedDisks({
    clock: systemClock,
    log: pino({ level: "silent" }),
    host,
    node: "n1",
    namespace: "lab",
    drivers: {} as Guests,
    guest: () => undefined,
    abortReceives: async () => undefined,
    sendVolumes: async () => undefined,
    sendLast: async () => [],
    permit: () => assert.fail("nothing is started"),
  });
  const giveTo = async (_id: unknown, from: readonly string[], to: string) => given.push(`${from} -> ${to}`) > 0;
  made.storages.played = () => ({ giveTo });
  return made;
}

describe("what a host recognises of its guests", () => {
  it("is remembered while it runs here and is bound here, and stays when it is gone", async () => {
    using host = new FakeHost();
    const made = owner(host, []);
    await made.recognise([guest("web"), guest("stray", { node: "n2" }), guest("off")], ["web", "stray"]);
    const web = { guest: "web", vmid: 100, uids: ["uid-web"], volumes: [{ name: "root" }] };
    assert.deepEqual(await remembered(host, "lab"), [web]);
    await made.recognise([], []);
    assert.deepEqual(await remembered(host, "lab"), [web]);
    await made.recognise([guest("web", { uid: "u2", adoptedFrom: ["uid-web"] })], ["web"]);
    assert.deepEqual(await remembered(host, "lab"), [{ ...web, uids: ["u2", "uid-web"] }]);
  });

  it("is searched for on disks once for each object, also of a guest that runs elsewhere: its copies are here", async () => {
    using host = new FakeHost();
    const given: string[] = [];
    const made = owner(host, given);
    const adopted = guest("web", { node: "n2", uid: "u2", adoptedFrom: ["u1"] });
    for (let pass = 0; pass < 3; pass += 1) await made.recognise([adopted, guest("new")], []);
    assert.deepEqual(given, ["u1 -> u2"]);
    await made.recognise([guest("web", { node: "n2", uid: "u3", adoptedFrom: ["u2", "u1"] })], []);
    assert.deepEqual(given, ["u1 -> u2", "u2,u1 -> u3"]);
  });
});
