import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { labUp, waitFor, whyNoLab } from "../index.ts";

describe("a host with its own kernel", { skip: whyNoLab() ?? false }, () => {
  let lab;
  let host;
  const shell = (script) => host.output("sh", ["-ec", script]);
  before(async () => {
    lab = await labUp({ name: "own-hardware", hosts: 1, kernel: "own", agent: "SystemdUnit" });
    [host] = lab.hosts;
  });
  after(() => lab?.down());

  it("has Linux 6.12, OpenZFS 2.3, cgroup v2 and AppArmor, and no failed unit", async () => {
    const facts = "uname -r; cat /sys/module/zfs/version; stat -fc %T /sys/fs/cgroup; aa-enabled";
    assert.match(await shell(`${facts}; systemctl is-system-running`), /^6\.12.*\n2\.3.*\ncgroup2fs\nYes\nrunning$/);
  });

  it("takes commands unchanged, also while its cables are cut", async () => {
    await host.cut();
    assert.equal(await host.output("printf", ["%s|", "a b", "'$HOME\"", "", "ü\n*"]), "a b|'$HOME\"||ü\n*|");
    await assert.rejects(shell("ping -c1 -W1 10.6.0.254"), /100% packet loss/);
    await host.heal();
    await shell("ping -c1 -w20 10.6.0.254");
  });

  it("loses unsynced writes at a power cut, also while it is frozen", async () => {
    await shell(
      "echo 600 >/sys/module/zfs/parameters/zfs_txg_timeout; zpool sync; mount -o remount,commit=300 /srv/btrfs",
    );
    for (const folder of ["/srv/tank", "/srv/btrfs"]) await host.writeFile(`${folder}/note`, "synced\n");
    await shell("echo cached | tee -a /srv/tank/note /srv/btrfs/note");
    await host.freeze();
    await host.reset();
    assert.equal(await shell("cat /srv/tank/note /srv/btrfs/note"), "synced\nsynced");
  });

  it("is reset by softdog, and does not count a reboot or a shutdown as a reset", async () => {
    await shell("modprobe softdog soft_margin=3; echo >/dev/watchdog0");
    await waitFor(() => host.watchdogEvents().length === 3, 60_000, "the reset");
    await host.waitUntilBooted();
    await host.reboot();
    await host.shutdown();
    assert.deepEqual(
      host.watchdogEvents().map(({ event, by }) => `${event} ${by}`),
      ["expired softdog", "killed softdog", "started softdog"],
    );
  });
});
