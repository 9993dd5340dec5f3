import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ensureDebianContainer, whyNoLab } from "../../lab/index.ts";
import { MAKE_FILES, SHOW_FILES } from "../debian-container.ts";
import { ownCluster, shell, until } from "./cluster.ts";
import { Container, uniqueName } from "./guests.ts";
import { failOver, restoreBackup, restoreSnapshot } from "./operations.ts";

const TEMPLATE = {
  resources: { memory: "256Mi" },
  container: { image: "debian", nesting: true, networks: [{ name: "eth0", bridge: "br0" }] },
  volumes: [
    { name: "root", storageName: "tank", size: "1Gi" },
    { name: "data", storageName: "secret", size: "64Mi", mountPath: "/srv/data" },
    { name: "plain", storageName: "trees", size: "64Mi", mountPath: "/srv/plain" },
  ],
};
const FILES = /owner: www-data.*default:group:news.*user:backup:rw.*note="kept".*\n2\ncapable.*\n0\n1$/s;

describe("a Debian container on ZFS, an encrypted dataset and btrfs", { skip: whyNoLab() ?? false }, () => {
  const cluster = ownCluster();

  /** The container keeps its owners, ACLs and capabilities in each scenario. */
  function scenario(name: string, operation: (guest: Container) => Promise<void>): void {
    it(name, async () => {
      await cluster().installed.offerImage("debian", await ensureDebianContainer(console.log));
      await cluster().apply("GuestTemplate", "debian", TEMPLATE);
      const guest = await new Container(cluster(), "debian").ensure(
        { initialNodeName: "n2", template: { name: "debian" } },
        ["n3"],
      );
      await guest.run(`test -e /srv/data/shared || { ${MAKE_FILES}; }`);
      await operation(guest);
      assert.match(await guest.run(SHOW_FILES), FILES);
    });
  }

  scenario("runs systemd under AppArmor", async (guest) => {
    await until("systemd", () => guest.run("test -S /run/systemd/private"));
    assert.equal(await guest.run("systemctl is-system-running --wait || systemctl --failed"), "running");
    // Inside, only the container's own policy namespace is visible.
    assert.match(await shell(await guest.host(), "ps -C systemd -ww -o label"), /lxc-lab\.debian/);
  });

  scenario("returns to a snapshot", restoreSnapshot);

  scenario("fails over, and is moved back", async (guest) => {
    const source = await guest.host();
    await failOver(guest);
    const note = await guest.write();
    await guest.migrate(source);
    assert.equal(await guest.read(), note);
  });

  scenario("is restored from a backup", async (guest) => {
    const twin = new Container(cluster(), uniqueName("twin"));
    await restoreBackup(guest, twin);
    assert.match(await twin.run(SHOW_FILES), FILES);
    await twin.remove();
  });
});
