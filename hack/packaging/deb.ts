import {
  appendFileSync,
  chmodSync,
  cpSync,
  mkdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { execa } from "execa";
import { imageConfig, programVersion, withStaging } from "../image/index.ts";

/** Debian requires an address, and the project has none. */
const MAINTAINER = "The Quorate project <noreply@quorate.example.org>";
const COPYRIGHT = `Copyright 2026 The Quorate project

Quorate is licensed under the Apache License 2.0: see /usr/share/common-licenses/Apache-2.0.
`;

/** Packs the program folder as the Debian package of the agent. @returns the name of the file in `out` */
export async function writeDeb(program: string, out: string): Promise<string> {
  const version = debianVersion();
  const { architecture } = imageConfig();
  const name = `quorate-agent_${version}_${architecture}.deb`;
  await withStaging(async (root) => {
    // Not /opt/quorate: the agent keeps the keeper's copy there.
    cpSync(program, join(root, "usr/lib/quorate"), { recursive: true });
    cpSync(join(program, "quorate-agent.service"), join(root, "lib/systemd/system/quorate-agent.service"));
    await writeDocuments(root, "quorate-agent");
    for (const folder of ["usr/bin", "etc/quorate", "DEBIAN"]) mkdirSync(join(root, folder), { recursive: true });
    for (const command of ["quorate", "kubectl-quorate", "kubectl_complete-quorate"])
      symlinkSync(`../lib/quorate/bin/${command}`, join(root, "usr/bin", command));
    for (const script of ["postinst", "prerm"]) {
      cpSync(join(import.meta.dirname, "debian", script), join(root, "DEBIAN", script));
      chmodSync(join(root, "DEBIAN", script), 0o755);
    }
    const { stdout: size } = await execa("du", ["-sk", "--apparent-size", root], { timeout: 60_000 });
    writeFileSync(join(root, "DEBIAN/control"), control(version, architecture, Number.parseInt(size, 10)));
    await pack(root, join(out, name));
  });
  return name;
}

/** Packs the dependencies and settings of a host. @returns the name of the file in `out` */
export async function writeHostDeb(out: string): Promise<string> {
  const name = `quorate-host_${debianVersion()}_all.deb`;
  await withStaging(async (root) => {
    cpSync(join(import.meta.dirname, "host"), root, { recursive: true });
    await writeDocuments(root, "quorate-host");
    appendFileSync(join(root, "DEBIAN/control"), `Version: ${debianVersion()}\nMaintainer: ${MAINTAINER}\n`);
    // The checkout's umask must not reach the package.
    await execa("chmod", ["-R", "u=rwX,go=rX", root], { timeout: 60_000 });
    await pack(root, join(out, name));
  });
  return name;
}

/** The version in Debian's syntax, in which a tilde sorts a prerelease before its release. */
function debianVersion(): string {
  return programVersion().replace("-", "~");
}

/** The timestamp for packaged files: the commit's time, which is reproducible. Debian's tools reject 1970. */
async function sourceEpoch(): Promise<number> {
  const options = { cwd: import.meta.dirname, reject: false, timeout: 60_000 };
  const seconds = process.env.SOURCE_DATE_EPOCH ?? (await execa("git", ["log", "-1", "--format=%ct"], options)).stdout;
  return seconds ? Number(seconds) : Math.floor(statSync(import.meta.filename).mtimeMs / 1000);
}

async function writeDocuments(root: string, name: string): Promise<void> {
  const folder = join(root, "usr/share/doc", name);
  const date = new Date((await sourceEpoch()) * 1000).toUTCString().replace("GMT", "+0000");
  const changelog = `${name} (${debianVersion()}) unstable; urgency=medium

  * See NEWS.gz for the changes and the upgrade notes.

 -- ${MAINTAINER}  ${date}
`;
  const news = readFileSync(join(import.meta.dirname, "../../CHANGELOG.md"));
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "copyright"), COPYRIGHT);
  writeFileSync(join(folder, "changelog.gz"), gzipSync(changelog, { level: 9 }));
  writeFileSync(join(folder, "NEWS.gz"), gzipSync(news, { level: 9 }));
}

async function pack(root: string, file: string): Promise<void> {
  await execa("dpkg-deb", ["--root-owner-group", "-Zgzip", "-z6", "--build", root, file], {
    env: { SOURCE_DATE_EPOCH: String(await sourceEpoch()) },
    timeout: 600_000,
  });
}

function control(version: string, architecture: string, kibibytes: number): string {
  return `Package: quorate-agent
Version: ${version}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Installed-Size: ${kibibytes}
Depends: libc6 (>= 2.28), libstdc++6, systemd, corosync (>= 3.1), iproute2, socat, curl
Suggests: zfsutils-linux, btrfs-progs, qemu-system-x86, qemu-utils, ovmf, swtpm, openssh-client, nfs-common, cifs-utils
Section: admin
Priority: optional
Description: Quorate agent for hosts outside Kubernetes
 Runs corosync, guests, replication and the watchdog of one host of a Quorate
 cluster. It needs /etc/quorate/kubeconfig, which "kubectl quorate host-config"
 writes.
`;
}
