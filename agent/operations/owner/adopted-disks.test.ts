import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Guest } from "../../../crds/index.ts";
import type { StorageDriver } from "../../storage/drivers/index.ts";
import { reassignAdoptedDisks } from "./adopted-disks.ts";

interface GuestSetup {
  uid?: string;
  vmid?: number;
  adoptedFrom?: string[];
  volumes?: [name: string, storage: string][];
}

function guest({
  uid = "new",
  vmid = 100,
  adoptedFrom = ["old"],
  volumes = [["root", "tank"]],
}: GuestSetup = {}): Guest {
  return {
    metadata: { name: "web", uid },
    spec: { volumes: volumes.map(([name, storageName]) => ({ name, storageName })) },
    status: { vmid, adoptedFrom },
  } as unknown as Guest;
}

/** A fake storage that records the owner's uid of each volume. */
class Marks {
  readonly marks: Map<string, string>;
  asked = 0;

  constructor(marks: Record<string, string>) {
    this.marks = new Map(Object.entries(marks));
  }

  get driver(): StorageDriver {
    return {
      changeOwner: async ({ vmid, volume }: { vmid: number; volume: string }, from: readonly string[], to: string) => {
        this.asked += 1;
        const said = this.marks.get(`${vmid}-${volume}`);
        if (said === undefined || !from.includes(said)) return false;
        this.marks.set(`${vmid}-${volume}`, to);
        return true;
      },
    } as unknown as StorageDriver;
  }
}

const give = (object: Guest, marks: Marks) =>
  reassignAdoptedDisks(object, (name) => (name === "tank" ? marks.driver : undefined));

describe("disks after a Guest was adopted", () => {
  it("get the new uid if they have any former uid of this guest", async () => {
    const marks = new Marks({ "100-root": "older", "100-data": "old" });
    const volumes: [string, string][] = [
      ["root", "tank"],
      ["data", "tank"],
    ];
    assert.deepEqual(await give(guest({ adoptedFrom: ["old", "older"], volumes }), marks), ["root", "data"]);
    assert.deepEqual([...marks.marks.values()], ["new", "new"]);
  });

  it("are unchanged if they have another guest's uid, have no uid, or are missing", async () => {
    const marks = new Marks({ "100-root": "stranger" });
    const volumes: [string, string][] = [
      ["root", "tank"],
      ["data", "tank"],
      ["far", "elsewhere"],
    ];
    assert.deepEqual(await give(guest({ volumes }), marks), []);
    assert.deepEqual([...marks.marks], [["100-root", "stranger"]]);
  });

  it("stay with the first of two claimants, and the second does not take its name", async () => {
    const marks = new Marks({ "100-root": "old" });
    assert.deepEqual(await give(guest({ uid: "first" }), marks), ["root"]);
    assert.deepEqual(await give(guest({ uid: "second" }), marks), []);
    assert.equal(marks.marks.get("100-root"), "first");
  });

  it("are not inspected if they have another vmid, or if nothing was adopted", async () => {
    const marks = new Marks({ "100-root": "old" });
    assert.deepEqual(await give(guest({ vmid: 101 }), marks), []);
    assert.equal(marks.asked, 1);
    assert.deepEqual(await give(guest({ adoptedFrom: [] }), marks), []);
    assert.deepEqual(await give({ ...guest(), status: { adoptedFrom: ["old"] } }, marks), [], "it has no number yet");
    assert.equal(marks.asked, 1);
    assert.equal(marks.marks.get("100-root"), "old");
  });
});
