import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { replicate } from "../../../replication/jobs/index.ts";
import {
  checksum,
  recoveryPointsOn,
  scribble,
  shell,
  succeeded,
  TwoNodes,
  volumeRef,
} from "../../../replication/jobs/testing/index.ts";
import { anyZfs } from "../testing/under-test.ts";

const MIB = 1024 * 1024;

describe("volumes as clones of an image", anyZfs, () => {
  let lab: TwoNodes;
  const [a, b, c] = [101, 102, 103].map((vmid) => volumeRef("root", vmid));
  const make = (ref) =>
    lab.n1.storage.ensureVolume(ref, { sizeBytes: 12 * MIB, image: "/run/image", mayClone: true, guest: ref.guest });
  const images = async () =>
    (await lab.n1.machine.zfs("list", "-H", "-o", "name")).split("\n").filter((name) => name.includes("/image-"));
  const padded = () => shell(lab.n1, "(cat /run/image; head -c 4M /dev/zero) | md5sum");
  const run = (from, to) =>
    replicate({ job: "101-2", source: from.name, target: to.name, volumes: [a] }, lab.parts(from, to));

  before(async () => {
    lab = await TwoNodes.start({ n1: 256 * MIB, n2: 256 * MIB });
    await shell(lab.n1, "head -c 8M /dev/urandom >/run/image");
  });
  after(() => lab?.[Symbol.asyncDispose]());

  it("share one image, have their own size, and do not see each other's writes", async () => {
    await Promise.all([make(a), make(b)]);
    await scribble(lab.n1, a, { mib: 1 });
    await make(a);
    assert.equal(await checksum(lab.n1, b), await padded());
    assert.notEqual(await checksum(lab.n1, a), await padded());
    assert.equal((await images()).length, 1);
    assert.ok(Number(await lab.n1.machine.zfs("get", "-Hp", "-o", "value", "used", "tank/guests/vm-102-root")) < MIB);
    assert.deepEqual((await lab.n1.storage.list()).map(({ guest }) => guest).sort(), ["u101", "u102"]);
  });

  it("fail over and back, and keep lost writes as a recovery point", async () => {
    succeeded(await run(lab.n1, lab.n2));
    assert.equal(await checksum(lab.n2, a), await checksum(lab.n1, a));
    await scribble(lab.n1, a, { mib: 1, at: 2 });
    const lost = await checksum(lab.n1, a);
    await lab.n2.storage.activate(a, a.guest);
    await scribble(lab.n2, a, { mib: 1, at: 4 });
    assert.equal(succeeded(await run(lab.n2, lab.n1)).volumes[0].kind, "incremental");
    assert.equal(await checksum(lab.n1, a), await checksum(lab.n2, a));
    const [point] = await recoveryPointsOn(lab.n1, a.vmid);
    assert.equal(point.checksum, lost);
    await lab.n1.storage.recoveryPoints.destroy(point.name);
  });

  it("a replaced file is another image, and an image goes with its last clone", async () => {
    const first = await padded();
    await shell(lab.n1, "head -c 8M /dev/urandom >/run/image");
    await make(c);
    await lab.n1.storage.destroy(a);
    assert.deepEqual(
      [await checksum(lab.n1, b), await checksum(lab.n1, c), (await images()).length],
      [first, await padded(), 2],
    );
    for (const ref of [b, c]) await lab.n1.storage.destroy(ref);
    assert.deepEqual(await images(), []);
  });
});
