/** The package for hosts, installed by the real dpkg below a scratch folder. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { execa } from "execa";
import { writeHostDeb } from "./deb.ts";

const CONF = "etc/corosync/corosync.conf";
const SWTPM = "etc/apparmor.d/local/usr.bin.swtpm";
const SYSCTL = "usr/lib/sysctl.d/60-quorate.conf";
const EXAMPLE = "totem {\n  cluster_name: debian\n}\n";
const COROSYNC = `Package: corosync
Status: install ok installed
Maintainer: Debian
Architecture: all
Version: 3.1.7
Description: corosync
Conffiles:
 /${CONF} ${createHash("md5").update(EXAMPLE).digest("hex")}
`;

describe("the package quorate-host", () => {
  let scratch, deb;
  before(async () => {
    scratch = mkdtempSync(join(tmpdir(), "quorate-host-"));
    deb = join(scratch, await writeHostDeb(scratch));
  });
  after(() => rmSync(scratch, { recursive: true, force: true }));

  function hostWith(files: Record<string, string>) {
    const root = mkdtempSync(join(scratch, "root-"));
    const write = (file, text) => {
      mkdirSync(dirname(join(root, file)), { recursive: true });
      writeFileSync(join(root, file), text);
    };
    const known = { "var/lib/dpkg/status": COROSYNC, "var/lib/dpkg/info/corosync.list": "" };
    for (const [file, text] of Object.entries({ ...known, ...files })) write(file, text);
    const options = [`--root=${root}`, `--log=${root}/log`, "--force-depends,script-chrootless,not-root"];
    const read = (file) => (existsSync(join(root, file)) ? readFileSync(join(root, file), "utf8") : undefined);
    return { read, write, dpkg: (...args) => execa("dpkg", [...options, ...args]) };
  }

  it("sets Debian's example of corosync aside and extends swtpm's profile, and its removal undoes both", async () => {
    const host = hostWith({ [CONF]: EXAMPLE, "etc/apparmor.d/usr.bin.swtpm": "", [SWTPM]: "/own r,\n" });
    await host.dpkg("--install", deb);
    const rules = host.read(SWTPM);
    assert.match(rules, /^\/own r,\n\/run\/quorate\/guests/);
    assert.match(host.read(SYSCTL), /^kernel.panic = 10$/m);
    await host.dpkg("--install", deb);
    assert.deepEqual([host.read(CONF), host.read(SWTPM)], [undefined, rules]);
    await host.dpkg("--purge", "quorate-host");
    assert.deepEqual([CONF, SWTPM, SYSCTL].map(host.read), [EXAMPLE, "/own r,\n", undefined]);
  });

  it("replaces the rules of an earlier release, and lets swtpm open a machine's private device nodes", async () => {
    const host = hostWith({ "etc/apparmor.d/usr.bin.swtpm": "", [SWTPM]: "/old rwk, # quorate-host\n/own r,\n" });
    await host.dpkg("--install", deb);
    assert.match(host.read(SWTPM), /^\/own r,\n.*\n\/dev\/quorate-\[0-9\]\*\/\* rwk,/s);
  });

  it("has the initramfs rebuilt", async () => {
    // Corosync stands in for initramfs-tools.
    const host = hostWith({ "var/lib/dpkg/triggers/update-initramfs": "corosync\n" });
    assert.match((await host.dpkg("--install", deb)).stdout, /triggers for corosync/);
  });

  it("can be installed again after a removal, and keeps a last rule that has no newline", async () => {
    const host = hostWith({ [CONF]: EXAMPLE, "etc/apparmor.d/usr.bin.swtpm": "", [SWTPM]: "/own r," });
    await host.dpkg("--install", deb);
    await host.dpkg("--remove", "quorate-host");
    assert.equal(host.read(SWTPM), "/own r,\n");
    await host.dpkg("--install", deb);
    assert.equal(host.read(CONF), undefined);
  });

  it("leaves a member's corosync alone even with the example, and warns of autoremove", async () => {
    const host = hostWith({ [CONF]: EXAMPLE, "etc/corosync/authkey": "key" });
    await host.dpkg("--install", deb);
    assert.equal(host.read(CONF), EXAMPLE);
    assert.match((await host.dpkg("--remove", "quorate-host")).stderr, /apt autoremove may remove corosync/);
  });

  it("never touches a configured corosync, or one that Pacemaker may use", async () => {
    for (const files of [{ [CONF]: "of a cluster" }, { [CONF]: EXAMPLE, "usr/sbin/pacemakerd": "" }]) {
      const host = hostWith(files);
      await host.dpkg("--install", deb);
      assert.equal(host.read(CONF), files[CONF]);
    }
    const joined = hostWith({ [CONF]: EXAMPLE });
    await joined.dpkg("--install", deb);
    joined.write(CONF, "by Quorate");
    await joined.dpkg("--remove", "quorate-host");
    assert.equal(joined.read(CONF), "by Quorate");
  });

  it("refuses a host of Proxmox VE before it unpacks anything", async () => {
    const host = hostWith({ [CONF]: EXAMPLE, "usr/bin/pmxcfs": "" });
    await assert.rejects(host.dpkg("--install", deb), /this is a host of Proxmox VE/);
    assert.deepEqual([CONF, SYSCTL].map(host.read), [EXAMPLE, undefined]);
  });
});
