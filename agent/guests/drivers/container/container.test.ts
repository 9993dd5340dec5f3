import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { cloneSpec, whyNotAllowed, whyNotStartable } from "../../../../crds/index.ts";
import { UntrustedTree } from "../../../host/index.ts";
import { checkContainer } from "./check.ts";
import { lxcFiles, mountsOf } from "./lxc-config.ts";
import { writeRootFiles } from "./root-files.ts";
import { containerProcess } from "./shape.ts";

const eth0 = { name: "eth0", bridge: "br0" };
const withSpec = (spec) => ({
  ...containerProcess({ namespace: "lab", name: "ct" }),
  vmid: 100,
  cpus: 1,
  memoryBytes: 2 ** 27,
  volumes: [{ volume: "root" }],
  spec,
});

function rootWith(t, files) {
  const top = mkdtempSync(join(tmpdir(), "quorate-root-"));
  t.after(() => rmSync(top, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(top + path), { recursive: true });
    writeFileSync(top + path, text);
  }
  const tree = new UntrustedTree(top, { uid: process.getuid(), gid: process.getgid() });
  return {
    top,
    read: (path) => readFileSync(top + path, "utf8"),
    write: (spec) => writeRootFiles(tree, withSpec(spec)),
  };
}

test("user input cannot inject a line or escape the root", () => {
  const line = "x\nlxc.hook.pre-start = y";
  const folder = { name: "f", hostPath: "/srv/f", mountPath: "/f" };
  for (const spec of [
    ...["hostname", "swap"].map((field) => ({ [field]: line })),
    ...["nameservers", "searchDomains", "sshKeys"].map((field) => ({ [field]: [line] })),
    ...["name", "bridge", "macAddress", "address", "gateway", "ipv6Address", "ipv6Gateway"].map((field) => ({
      networks: [{ ...eth0, [field]: line }],
    })),
    { nameservers: ["fe80::1%a"] },
    ...["/a/../..", "/a b", "a", "/", "/a/."].map((mountPath) => ({ hostFolders: [{ ...folder, mountPath }] })),
    { hostFolders: [folder, folder] },
    { mountPaths: { root: "/data" } },
    { idMap: [{ containerId: 0, hostId: 0, count: 1 }] },
    { idMap: [{ type: "User", containerId: 0, hostId: 1000, count: 1 }] },
    { idMap: [0, 10].map((containerId) => ({ containerId, hostId: 1000, count: 5 })) },
  ])
    assert.throws(() => checkContainer(withSpec(spec)), { reason: "InvalidDefinition" }, JSON.stringify(spec));
  checkContainer(withSpec({ sshKeys: ["ssh-ed25519 AAAA me\n"], hostFolders: [folder], networks: [eth0] }));
});

test("keyctl, nesting and a VLAN reach LXC only if asked for", () => {
  const filesOf = (spec) => {
    const mounts = mountsOf(withSpec(spec), [{ volume: "root", path: "/pool/root" }]);
    return Object.values(lxcFiles(withSpec(spec), mounts, { hasAppArmor: true, idMapHelpers: [], seccomp: "" })).join(
      "",
    );
  };
  const plain = filesOf({ networks: [eth0] });
  const asked = filesOf({ keyctl: true, nesting: true, networks: [{ ...eth0, vlan: 30 }] });
  const has = (text) => [plain.includes(text), asked.includes(text)];
  assert.deepEqual(has("keyctl errno"), [true, false]);
  assert.deepEqual(has("allow_nesting = 1"), [false, true]);
  assert.deepEqual(has("lxc.net.0.veth.vlan.id = 30"), [false, true]);
  assert.deepEqual(has("lxc.apparmor.profile = generated"), [true, true]);
});

test("keys and interfaces of its owner stay, and a second start writes nothing", async (t) => {
  const [keys, interfaces] = ["/root/.ssh/authorized_keys", "/etc/network/interfaces"];
  const root = rootWith(t, {
    [keys]: "ssh-rsa OWN é",
    [interfaces]:
      "auto lo eth0\niface lo inet loopback\niface eth0 inet static\n\taddress 10.0.0.1/8\nauto wg0\niface wg0 inet manual\n",
  });
  const spec = { sshKeys: ["ssh-rsa A"], networks: [eth0] };
  assert.deepEqual(await root.write(spec), []);
  assert.match(
    root.read(interfaces),
    /^auto lo\niface lo inet loopback\nauto wg0\niface wg0 inet manual\n#.*\nauto eth0\niface eth0 inet dhcp\n#.*\n$/,
  );
  const inodes = () => [keys, interfaces, "/etc/hosts", "/etc/hostname"].map((path) => statSync(root.top + path).ino);
  const before = inodes();
  await root.write(spec);
  assert.deepEqual(inodes(), before);
  await root.write({ sshKeys: ["ssh-rsa B"] });
  assert.match(root.read(keys), /^ssh-rsa OWN é\n#.*\nssh-rsa B\n#.*\n$/);
  await root.write({});
  assert.equal(root.read(keys), "ssh-rsa OWN é\n");
});

test("a static stanza has address and gateway, and keeps the options of its owner", async (t) => {
  const interfaces = "/etc/network/interfaces";
  const root = rootWith(t, { [interfaces]: "auto eth0\niface eth0 inet static\n address 10.0.0.1\n post-up mine\n" });
  const stanzas = async (network) => {
    await root.write({ networks: [{ ...eth0, ...network }] });
    return root.read(interfaces).replaceAll(/^(#|\tpre-up ip).*\n/gm, "");
  };
  const fixed = { address: "192.0.2.10/24", gateway: "192.0.2.1", ipv6Address: "2001:db8::10/64" };
  const wanted = `auto eth0
iface eth0 inet static\n\taddress 192.0.2.10/24\n\tgateway 192.0.2.1\n\tpost-up mine
iface eth0 inet6 static\n\taddress 2001:db8::10/64\n`;
  assert.deepEqual([await stanzas(fixed), await stanzas(fixed)], [wanted, wanted]);
  assert.equal(await stanzas({}), "auto eth0\niface eth0 inet dhcp\n\tpost-up mine\n");
  assert.doesNotMatch(root.read(interfaces), /pre-up/);
  assert.equal(await stanzas({ dhcp: false }), "iface eth0 inet manual\n\tpost-up mine\n");
});

test("the file for networkd goes when its interface is not managed", async (t) => {
  const enabled = "/etc/systemd/system/multi-user.target.wants/systemd-networkd.service";
  const root = rootWith(t, { [enabled]: "", "/etc/systemd/network/own.network": "" });
  const files = async (...networks) => {
    assert.deepEqual(await root.write({ networks }), []);
    return readdirSync(`${root.top}/etc/systemd/network`);
  };
  assert.deepEqual(await files(eth0), ["00-quorate-eth0.network", "own.network"]);
  assert.deepEqual(await files({ ...eth0, dhcp: false }), ["own.network"]);
});

test("a pipe or link in the container's root is reported, and neither opened nor followed", async (t) => {
  const outside = rootWith(t, { "/file": "precious" });
  const root = rootWith(t, { "/etc/systemd/system/multi-user.target.wants/systemd-networkd.service": "" });
  execFileSync("mkfifo", [`${root.top}/etc/hosts`]);
  symlinkSync(outside.top, `${root.top}/etc/systemd/network`);
  for (const name of ["hostname", ".hostname.quorate"]) symlinkSync(`${outside.top}/file`, `${root.top}/etc/${name}`);
  const problems = await root.write({ networks: [eth0] });
  assert.match(problems.join("\n"), /^\/etc\/hosts was not.*\n.*\/etc\/systemd\/network is a link.*$/);
  assert.deepEqual([outside.read("/file"), root.read("/etc/hostname")], ["precious", "ct\n"]);
});

test("the Cluster controls a container's access to its host", () => {
  const mounts = (hostPath, readOnly) => ({ hostFolders: [{ hostPath, readOnly }] });
  const allowed = { hostFolders: [{ path: "/srv/a" }, { path: "/srv/b", readOnly: true }] };
  for (const spec of [{}, mounts("/srv/a"), mounts("/srv/b", true)])
    assert.equal(whyNotAllowed("ct", spec, allowed), undefined);
  for (const spec of [{ privileged: true }, mounts("/srv/a/x"), mounts("/srv/b")])
    assert.match(whyNotAllowed("ct", spec, allowed), /^Guest "ct"/);
});

test("a container needs a node with LXC and its bridges", () => {
  const why = (status) => whyNotStartable({ spec: { container: { networks: [eth0] } } }, { status });
  const [containers, machines] = [{ lxcVersion: "5.0.2" }, { bridges: ["br0"] }];
  assert.match(why({ machines }), /no LXC/);
  assert.match(why({ containers, machines: {} }), /no bridge br0/);
  assert.equal(why({ containers, machines }), undefined);
});

test("a clone has neither the name nor the addresses of its source, and cannot write to its data", () => {
  const own = { address: "192.0.2.1/24", ipv6Address: "2001:db8::1/64", macAddress: "52:54:00:00:00:01" };
  const container = {
    image: "debian",
    hostname: "a",
    config: "a.conf",
    hostFolders: [{ name: "f" }],
    nesting: true,
    networks: [{ ...eth0, ...own }],
  };
  assert.deepEqual(cloneSpec({ container }, { copyOf: "a" }).container, {
    nesting: true,
    networks: [eth0],
    hostFolders: [{ name: "f", readOnly: true }],
  });
});
