/**
 * Runs on a host with ZFS and AppArmor: a container is replicated while it runs, and restarts from the copy. A
 * neighbour runs all the time.
 */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import type { Guest } from "../../../../crds/index.ts";
import { CONTAINER } from "../container/index.ts";
import { activateVolumes, type GuestDefinition } from "../index.ts";
import { host, type PoolNode, replicateTo, startNode } from "./pool-node.ts";

const IMAGE = `mkdir -p /var/lib/quorate/images /srv/tree; cd /srv/tree; mkdir -p bin sbin dev proc sys etc root
cp /usr/bin/busybox bin/; for applet in sh sleep chown chmod stat grep cat; do ln -s busybox bin/$applet; done
for program in id cat getfacl setfacl setpriv; do cp --parents -L /usr/bin/$program $(ldd /usr/bin/$program | grep -o '/[^ ]*') .; done
printf '#!/bin/sh\\ntrap exit PWR\\nwhile :; do sleep 1; done\\n' >sbin/init; chmod +x sbin/init
echo root:x:0:0::/root:/bin/sh >etc/passwd; chmod 4755 usr/bin/id; setcap cap_dac_read_search=ep usr/bin/cat
tar --xattrs -cf /var/lib/quorate/images/root.tar .`;
const WRITE = "cd /data; echo x >>starts; chown 33:44 starts; chmod 600 starts; setfacl -m u:55:r starts";
const AS_NOBODY = "/usr/bin/setpriv --reuid 99 --regid 99 --clear-groups";
const SHOW = `cd /data; stat -c %u:%g starts; getfacl -n starts | grep :55:; ${AS_NOBODY} /usr/bin/id -u; ${AS_NOBODY} /usr/bin/cat starts`;

function container(name: string, vmid: number, hostId: number, nesting: boolean): GuestDefinition {
  const idMap = [{ containerId: 0, hostId, count: 65_536 }];
  const process = CONTAINER.process({ metadata: { name }, spec: { container: {} } } as Guest, "lab");
  const volume = {
    storage: "tank",
    vmid,
    guest: name,
    sizeBytes: 2 ** 26,
    fileSystem: { idMap },
    mayClone: true as const,
  };
  return {
    ...(process ?? assert.fail()),
    uid: name,
    vmid,
    cpus: 1,
    memoryBytes: 2 ** 27,
    volumes: ["root", "data"].map((each) => ({ ...volume, volume: each })),
    spec: { image: "root.tar", idMap, nesting, mountPaths: { data: "/data" } },
  };
}

async function start({ guests, storage }: PoolNode, guest: GuestDefinition): Promise<void> {
  await guests.start(guest, { disks: await activateVolumes(host, guest, storage) });
}

async function inside({ guests }: PoolNode, guest: GuestDefinition, line: string): Promise<string> {
  const child = await guests.console(guest)?.exec?.(guest, { command: ["/bin/sh", "-c", `exec 2>&1; ${line}`] });
  child?.stdin.end();
  return (await text(child?.stdout ?? assert.fail())).trim().replaceAll("\n", " ");
}

const [guest, neighbour] = [container("dns1", 100, 200_000, false), container("dns2", 101, 100_000, true)];
const first = await startNode("n1", guest);
let [here, there] = [first, await startNode("n2", guest)];
await host.run("sh", ["-ec", IMAGE], { timeoutMs: 120_000 });
for (const each of [guest, neighbour]) await first.guests.provision(each, new Set(["root", "data"]));
for (let round = 0; round < 3; round++) {
  await start(here, guest);
  // The neighbour's LXC monitor inherits the host's mounts, and must not keep this guest's volumes busy.
  if (round === 0) await start(first, neighbour);
  const shown = await inside(here, guest, `${WRITE}; ${SHOW}`);
  process.stdout.write(`start on ${here.name}: ${shown}, ${await replicateTo(here, there, guest)}\n`);
  await here.guests.stop(guest, { timeoutSeconds: 30 });
  [here, there] = [there, here];
}
const { stdout: labels } = await host.run("ps", ["-o", "label=", "-ww", "-u", "100000"], { timeoutMs: 30_000 });
process.stdout.write(`neighbour: ${labels}`);

// A frozen pool has new writes only in its intent log, as after a power loss. The log must have begun before.
const [, data] = await activateVolumes(host, guest, here.storage);
const CRASH = `echo x >"$0/begun"; sync "$0/begun"; zpool freeze $1; echo confirmed >"$0/last"; sync "$0/last"
zpool export $1; zpool import -f -d /srv $1`;
await host.run("sh", ["-ec", CRASH, data?.path ?? "", here.name], { timeoutMs: 120_000 });
await replicateTo(await startNode(here.name, guest), there, guest);
await start(there, guest);
process.stdout.write(`after a crash: ${await inside(there, guest, "cat /data/last")}\n`);
process.exit();
