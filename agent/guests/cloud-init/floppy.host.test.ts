import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { whyNoPrivateHost } from "../images/testing/private-host.ts";
import { floppyOf } from "./floppy.ts";
import { Seeds } from "./index.ts";

const skip = whyNoPrivateHost;
const run = (command, ...args) => execFileSync(command, args, { timeout: 60_000, maxBuffer: 2 ** 21 });

test("fsck, blkid and mtools accept a floppy, and read its files", { skip }, async () => {
  using host = new FakeHost();
  const sizes = { empty: 0, "one-sector": 512, "thirteen-long": 513, "network-config": 2 ** 20, last: 1 };
  const files = new Map(Object.entries(sizes).map(([name, size]) => [name, randomBytes(size)]));
  await host.writeFileAtomic("/floppy", floppyOf("CIDATA", files), { mode: 0o600 });
  const image = host.path("/floppy");
  assert.match(String(run("fsck.fat", "-n", image)), /^fsck.fat .*\n.*: 6 files, .*\n$/);
  assert.equal(String(run("blkid", "-p", "-o", "value", "-s", "LABEL", "-s", "TYPE", image)), "CIDATA\nvfat\n");
  for (const [name, content] of files) assert.ok(run("mtype", "-i", image, `::${name}`).equals(content), name);
  assert.throws(() => floppyOf("CIDATA", new Map([["large", Buffer.alloc(1_460_000)]])), RangeError);
});

test("a seed needs no program of the host", { skip }, async () => {
  using host = new FakeHost();
  const guest = { metadata: { name: "web1" }, spec: { machine: { cloudInit: {} } }, status: { vmid: 100 } };
  const seed = await new Seeds({ namespace: "lab", host }).make(guest);
  assert.match(String(run("mtype", "-i", host.path(seed), "::meta-data")), /"local-hostname": "web1"/);
  assert.deepEqual(host.commands, []);
});
