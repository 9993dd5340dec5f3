import assert from "node:assert/strict";
import { test } from "node:test";
import { CommandError } from "../../../host/index.ts";
import { FakeHost } from "../../../host/testing/fake-host.ts";
import { asUser, GuestUsers, userOf } from "./guest-user.ts";

const FOLDER = "/run/quorate/guests/lab.web1";
const DISK = "/tank/vm-100-root/disk.raw";
const web1 = { namespace: "lab", name: "web1" };
const opens = { folder: FOLDER, disks: [DISK], reads: [], devices: [] };
const able = () =>
  new FakeHost()
    .on(["chown"], "")
    .on(["chmod"], "")
    .on(["chgrp"], "")
    .on(["setpriv"], "")
    .on(["stat"], "0\n108\n108\n")
    .on(["stat", "-c", "%u"], "0\n");

test("every vmid has its own uid, outside the ranges of accounts, dynamic users and containers", () => {
  assert.equal(userOf(100), 2_010_000_100);
  assert.ok(userOf(1) > 2_000_200_000, "above the ranges of directory services");
  assert.ok(userOf(137_483_647) < 2 ** 31);
  assert.ok(userOf(999_999_999) < 2 ** 32 - 2, "and none is cut off or nobody's");
  for (const vmid of [0, -1, 1.5, 1_000_000_000, Number.NaN])
    assert.throws(() => userOf(vmid), { reason: "InvalidDefinition" }, String(vmid));
});

test("a guest's user owns its files, and has only the groups that its devices require", async () => {
  using host = able();
  const devices = ["/dev/a", "/dev/kvm", "/dev/net/tun"];
  const as = await new GuestUsers(host).of(100, { ...opens, reads: ["/boot/k"], devices });
  assert.deepEqual(as, { user: userOf(100), prefix: asUser(userOf(100), [108]) });
  assert.deepEqual(host.commands.slice(0, 6), [
    `chown -R -h -P -- 2010000100:2010000100 ${FOLDER}`,
    `stat -c %u -- ${DISK}`,
    `chown -h -- 2010000100:2010000100 ${DISK}`,
    `chmod 0600 -- ${DISK}`,
    "chgrp -h -- 2010000100 /tank/vm-100-root",
    "chmod g+x -- /tank/vm-100-root",
  ]);
  const probe = (how, ...paths) => ` ${how}"$f") || exit 1; done sh ${paths.join(" ")}`;
  assert.equal(host.commands.filter((line) => line.startsWith("setpriv")).length, 3);
  for (const tried of [probe("<>", DISK), probe("<>", ...devices), probe("<", "/boot/k")])
    assert.ok(
      host.commands.some((line) => line.startsWith("setpriv") && line.includes(tried)),
      tried,
    );
});

test("if chown is impossible, the guest runs as root and its files are unchanged", async () => {
  const output = { exitCode: 1, stdout: "", stderr: "Operation not permitted" };
  using host = able().on(["chown", "-h"], new CommandError("CommandFailed", "chown: not permitted", output));
  const users = new GuestUsers(host);
  const as = await users.of(100, opens);
  assert.deepEqual(as, { prefix: [], problem: "chown: not permitted" });
  assert.ok(!host.commands.some((line) => line.startsWith("chmod")));
  assert.equal(users.problem, undefined, "it does not run yet");
  users.started(web1, as);
  assert.equal(users.problem, "lab.web1 runs as root: chown: not permitted");
  users.keep([web1]);
  assert.ok(users.problem);
  users.keep([]);
  assert.equal(users.problem, undefined);
});

test("a disk owned by an account keeps its owner, and one owned by another guest is taken over", async () => {
  for (const [owner, expected] of [
    ["65534", undefined],
    ["1000", undefined],
    ["2010000007", 2_010_000_100],
    ["0", 2_010_000_100],
  ] as const) {
    using host = able().on(["stat", "-c", "%u"], `${owner}\n`);
    const { user, problem } = await new GuestUsers(host).of(100, opens);
    assert.equal(user, expected, owner);
    assert.equal(problem?.includes(`user ${owner}'s`), expected === undefined ? true : undefined, owner);
  }
});

test("a root-only device makes the guest run as root", async () => {
  using host = able().on(["setpriv"], { exitCode: 1 });
  const { user, problem } = await new GuestUsers(host).of(100, { ...opens, disks: [], devices: ["/dev/kvm"] });
  assert.equal(user, undefined);
  assert.match(problem ?? "", /\/dev\/kvm/);
});

test("a root-only device is replaced by the guest's own device node", async () => {
  using host = able().on(["setpriv"], (args) => ({ exitCode: args.includes("/dev/net/tun") ? 1 : 0 }));
  const ownNode = async () => "/dev/own/tun";
  const { user, nodes } = await new GuestUsers(host).of(100, { ...opens, devices: ["/dev/net/tun"], ownNode });
  assert.deepEqual([user, nodes], [userOf(100), new Map([["/dev/net/tun", "/dev/own/tun"]])]);
  assert.ok(host.commands.includes("chown -h -- 2010000100:2010000100 /dev/own/tun"));
});
