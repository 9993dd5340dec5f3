/**
 * What the scenario and the bench of containers share: web1, a Debian with systemd on btrfs, under HA and with a copy
 * on n2.
 */
import { ensureDebianContainer, type Lab } from "../lab/index.ts";
import { Installed } from "../lab/installed/index.ts";
import { STORAGES } from "./lab-volume.ts";

export const ADDRESS = "10.6.2.210";
export const FOLDER = "/srv/films";

export const MAKE_FILES = `cd /srv/data; mkdir shared; echo one >shared/file; ln shared/file link; chown -R www-data:mail shared
setfacl -m u:backup:rw shared/file; setfacl -d -m g:news:rx shared; setfattr -n user.note -v kept shared/file
cp /usr/bin/id setuid; chmod 4755 setuid; cp /usr/bin/cat capable; setcap cap_dac_read_search=ep capable`;
export const SHOW_FILES = `cd /srv/data; getfacl -R shared; getfattr -d shared/file; stat -c %h link; getcap capable
runuser -u nobody -- ./setuid -u; runuser -u nobody -- ./capable /etc/shadow | grep -c ^root`;

export async function installContainer(lab: Lab): Promise<Installed> {
  const [installed, archive] = await Promise.all([Installed.install(lab), ensureDebianContainer(console.log)]);
  for (const host of lab.hosts) await host.run("sh", ["-c", `mkdir -p ${FOLDER}; hostname >${FOLDER}/host`]);
  // The lxcfs unit refuses to start in a container, and lab hosts are containers.
  await lab.host("n1").run("systemd-run", ["--quiet", "lxcfs", "/var/lib/lxcfs"]);
  await installed.offerImage("debian-13-root", archive);
  await installed.applyCluster({ storages: STORAGES, containers: { hostFolders: [{ path: FOLDER }] } });
  const template = {
    resources: { cpu: 1, memory: "256Mi" },
    volumes: [
      { name: "root", storageName: "trees", size: "1Gi" },
      { name: "data", storageName: "trees", size: "64Mi", mountPath: "/srv/data" },
    ],
    container: {
      image: "debian-13-root",
      nesting: true,
      nameservers: ["10.6.2.254"],
      networks: [{ name: "eth0", bridge: "br0", gateway: "10.6.2.254" }],
      hostFolders: [{ name: "films", hostPath: FOLDER, mountPath: "/media/films", readOnly: true }],
    },
  };
  const overrides = { container: { networks: [{ name: "eth0", address: `${ADDRESS}/24` }] } };
  const metadata = { name: "web1" };
  await installed.apply(
    { kind: "GuestTemplate", metadata: { name: "debian" }, spec: template },
    { kind: "Guest", metadata, spec: { vmid: 100, initialNodeName: "n1", template: { name: "debian", overrides } } },
    { kind: "HAResource", metadata, spec: { state: "Started", failback: "Never" } },
    {
      kind: "ReplicationJob",
      metadata: { name: "web1.n2" },
      spec: { guestName: "web1", targetNodeName: "n2", schedule: "sun 03:00" },
    },
  );
  await installed.untilRunning("web1", 180_000, "n1");
  await installed.untilAnswer(`http://${ADDRESS}/`, 60_000);
  return installed;
}
