import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { cacheFolder, type Progress, withLock } from "../tools/index.ts";
import { bootstrapDebian } from "./debian-root.ts";
import { run } from "./run.ts";

const SUITE = "trixie";
const PACKAGES = ["systemd-sysv", "dbus", "login", "acl", "attr", "libcap2-bin", "iproute2", "procps", "busybox"];
const UNITS = "etc/systemd/system";
const FILES = {
  "srv/www/index.html": "container\n",
  [`${UNITS}/web.service`]:
    "[Service]\nExecStart=/usr/bin/busybox httpd -f -h /srv/www\n[Install]\nWantedBy=multi-user.target\n",
  [`${UNITS}/console-getty.service.d/login.conf`]:
    "[Service]\nExecStart=\nExecStart=-/sbin/agetty --autologin root --noclear console\n",
};
const ENABLED = ["web.service", "systemd-networkd.service"];

/**
 * A Debian with systemd as a tar archive, built once and kept in the cache. It serves /srv/www on port 80, and root is
 * logged in on its console.
 * @returns its path. @throws QuorateError `environment`
 */
export async function ensureDebianContainer(progress: Progress): Promise<string> {
  const recipe = createHash("sha256").update(JSON.stringify([SUITE, PACKAGES, FILES, ENABLED]));
  const archive = join(cacheFolder("lab-guests"), `debian-13-root-${recipe.digest("hex").slice(0, 12)}.tar.zst`);
  const onWait = (holder: number) => progress(`process ${holder} builds the containers' Debian; waiting for it`);
  await withLock(`${cacheFolder("lab-guests")}/container.lock`, onWait, async () => {
    if (existsSync(archive)) return;
    progress(`building a root file system of Debian 13 (${SUITE}) for containers, once`);
    const work = mkdtempSync(`${archive}.building-`);
    try {
      const root = join(work, "root");
      await bootstrapDebian(root, PACKAGES, [], { suite: SUITE });
      for (const [path, text] of Object.entries(FILES)) {
        mkdirSync(dirname(join(root, path)), { recursive: true });
        writeFileSync(join(root, path), text);
      }
      await run(["chroot", root, "systemctl", "enable", ...ENABLED]);
      const tar = ["tar", "--create", "--zstd", "--acls", "--xattrs", "--numeric-owner", `--file=${work}/archive`];
      await run([...tar, "-C", root, "."], { timeoutMs: 600_000 });
      renameSync(join(work, "archive"), archive);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  });
  return archive;
}
