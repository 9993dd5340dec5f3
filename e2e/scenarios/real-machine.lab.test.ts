import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findCondition } from "../../crds/index.ts";
import { ensureDebianGuest, type Lab, labUp, run, waitFor, whyNoLab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { fillBtrfs, STORAGES } from "./lab-volume.ts";
import { atConsole } from "./serial-console.ts";

const BOOT_MS = 600_000;
const PASSWORD = "not: a #secret";

/** Vendor of the test's UEFI variable, and that of the variables of the standard. */
const VARIABLE = "/sys/firmware/efi/efivars/Note-6f7b3c1e-52a4-4d0b-9c55-0a8e1d2f3b47";
const SECURE_BOOT = "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c";

describe("real machines", { skip: whyNoLab() ?? false }, () => {
  let lab: Lab;
  let installed: Installed;

  before(async () => {
    const debian = await ensureDebianGuest(console.log);
    lab = await labUp({ hosts: 3, name: "machines", onReset: { reboot: false, delaySeconds: 0 } });
    installed = await Installed.install(lab);
    await installed.offerImage("debian-13", debian.disk);
    await installed.offerImage("shell", debian.cd);
    await installed.applyCluster({ storages: STORAGES });
    await installed.untilQuorate(120_000);
  });
  after(() => lab?.down());

  async function start(name: string, spec: Record<string, unknown>) {
    const metadata = { name };
    await installed.apply({ kind: "Guest", metadata, spec }, { kind: "HAResource", metadata });
    return lab.host(await installed.untilRunning(name, BOOT_MS));
  }

  async function stop(name: string): Promise<void> {
    await installed.plugin("stop", name);
    await waitFor(async () => (await installed.guest(name)).status?.state === "Stopped", BOOT_MS, `${name} to stop`, {
      intervalMs: 1_000,
    });
  }

  it("a machine with an empty disk boots from its CD", async () => {
    await start("installer", {
      resources: { memory: "256Mi" },
      machine: { cdDrives: [{ name: "cd", image: "shell" }] },
      volumes: [{ name: "root", storageName: "tank", size: "64Mi" }],
    });
    const hasBooted = async () => (await installed.plugin("logs", "installer")).includes("BOOTED-FROM-CD");
    await waitFor(hasBooted, BOOT_MS, "the system of the CD", { intervalMs: 5_000 });
    // It has nothing that listens to the power button.
    await installed.patch("haresource", "installer", { state: "Ignored" });
    await atConsole(installed, "installer", [["poweroff -f", /Power down/]]);
  });

  // On btrfs, because ZFS in user space aborts at a write that fits only in part.
  it("a full pool pauses a machine, which resumes when there is free space, with its records intact", async () => {
    const host = await start("writer", {
      resources: { memory: "96Mi" },
      machine: { image: "tiny", kernel: "tiny-vmlinux", initrd: "tiny-initrd" },
      volumes: [{ name: "root", storageName: "trees", size: "256Mi" }],
    });
    const inGuest = (line: string) => installed.inGuest(host, "writer", line, BOOT_MS);
    const untilReady = (reason: string) =>
      waitFor(async () => findCondition(await installed.guest("writer"), "Ready")?.reason === reason, BOOT_MS, reason, {
        intervalMs: 1_000,
      });
    const boot = await inGuest("cat /proc/sys/kernel/random/boot_id");
    await fillBtrfs(host, "256M 8M");
    // One small piece is given back.
    await host.run("sh", ["-c", "cd /srv/btrfs; rm $(ls *.filler | sort -n | tail -1)"]);
    // Each record has its sum in memory, taken before it is written.
    const record = "head -c 1048576 /dev/urandom >/tmp/r; md5sum </tmp/r >>/tmp/sums; cp /tmp/r /data/r$i; sync";
    await inGuest(`(sleep 2; for i in $(seq 10 49); do ${record}; done; touch /tmp/done) >/tmp/errors 2>&1 & true`);
    await untilReady("NoSpace");
    await host.run("sh", ["-c", "rm /srv/btrfs/*.filler"], { timeoutMs: BOOT_MS });
    await untilReady("Running");
    await installed.inGuest(host, "writer", "test -e /tmp/done", BOOT_MS);
    const reread = "echo 3 >/proc/sys/vm/drop_caches; for r in /data/r??; do md5sum <$r; done >/tmp/found";
    await inGuest(`(${reread}; touch /tmp/read) & true`);
    assert.equal(await inGuest("test -e /tmp/read && cmp /tmp/sums /tmp/found && wc -l </tmp/found"), "40");
    assert.equal(await inGuest("cat /tmp/errors /proc/sys/kernel/random/boot_id"), boot);
    await stop("writer");
  });

  it("a Debian with Secure Boot and a TPM keeps its address, UEFI variables and TPM state in a failover", async () => {
    const key = join(lab.shared, "key");
    await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
    const flags =
      "--image debian-13 --memory 512Mi --disk 2Gi --storage tank --bridge br0 --secure-boot --tpm --ha --copies 1";
    const create = ["create", "guest", "web1", ...flags.split(" "), "--user", "ops", "--ssh-key", `${key}.pub`];
    const { stdout } = await installed.startPlugin([...create, "--password-stdin"], {
      input: `${PASSWORD}\n`,
      timeout: 2 * BOOT_MS,
    });
    console.log(stdout);
    const [, node = "", address] = /web1 runs on (\S+) at (\S+)$/.exec(stdout) ?? assert.fail(stdout);
    // A host key that changed would show that cloud-init took the machine for a new one.
    const trust = ["-o", "StrictHostKeyChecking=accept-new", "-o", `UserKnownHostsFile=${key}.hosts`];
    const login = ["-F", "none", "-i", key, "-o", "BatchMode=yes", "-o", "ConnectTimeout=30", ...trust];
    const asRoot = async (input: string) =>
      (await lab.run("ssh", [...login, `ops@${address}`, "sudo sh -e"], { input, timeoutMs: BOOT_MS })).stdout.trim();
    const untilBooted = () =>
      waitFor(() => asRoot("test -e /run/cloud-init/result.json"), BOOT_MS, "cloud-init", { intervalMs: 5_000 });
    await untilBooted();
    await atConsole(installed, "web1", [
      ["", /login: /],
      ["ops", /Password: /],
      [PASSWORD, /ops@web1:/],
      ["exit", /login: /],
    ]);
    assert.equal(await asRoot(`od -An -tu1 -j4 ${SECURE_BOOT}`), "1");
    // Attributes 7: not volatile, for firmware and system.
    await asRoot(`printf '\\007\\000\\000\\000in-uefi' >${VARIABLE}
      tpm2_nvdefine 1 -C o -s 6 && printf in-tpm | tpm2_nvwrite 1 -C o -i -; sync`);
    const identity = "cat /sys/class/dmi/id/product_uuid /etc/machine-id; ls /sys/class/net";
    const before = await asRoot(identity);
    for (const job of await installed.jobs()) await installed.replicate(job.metadata.name, BOOT_MS);

    await lab.host(node).cut();
    const hasMoved = async () => (await installed.guest()).status?.lastNodeName !== node;
    await waitFor(hasMoved, BOOT_MS, "the failover", { intervalMs: 1_000 });
    await untilBooted();
    assert.equal(await asRoot(`cat ${VARIABLE} | tail -c +5; echo; tpm2_nvread 1 -C o -s 6`), "in-uefi\nin-tpm");
    assert.equal(await asRoot(`od -An -tu1 -j4 ${SECURE_BOOT}`), "1");
    assert.equal(await asRoot(identity), before);
  });
});
