import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { resticBinary } from "../../e2e/tools/index.ts";
import { bundleProgram, writeWrapper } from "./bundle.ts";
import { copyNode } from "./node.ts";
import { controlParagraphs, type DebianPackage, unpackPackages } from "./packages.ts";

/** The controllers' uid and gid. It is numeric, so that Kubernetes can verify `runAsNonRoot`. */
export const USER_ID = 65532;

/** The BusyBox applets needed by the image's scripts, by probes, and for debugging with `kubectl exec`. */
const APPLETS = [
  "sh",
  "cat",
  "cp",
  "dirname",
  "env",
  "id",
  "kill",
  "ln",
  "ls",
  "mkdir",
  "mv",
  "ps",
  "readlink",
  "rm",
  "sleep",
  "tar",
  "wget",
];

/** Writes the base layer: C and C++ libraries, BusyBox, Node and restic. It does not depend on Quorate's program. */
export async function makeBaseLayer(root: string, packages: readonly DebianPackage[]): Promise<void> {
  for (const folder of [
    "usr/bin",
    "usr/sbin",
    "usr/lib",
    "usr/lib64",
    "etc/ssl/certs",
    "proc",
    "sys",
    "dev",
    "run",
    "root",
    "var/lib/dpkg/status.d",
  ]) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  for (const merged of ["bin", "sbin", "lib", "lib64"]) symlinkSync(`usr/${merged}`, join(root, merged));
  await unpackPackages(packages, root);
  for (const applet of APPLETS) symlinkSync("busybox", join(root, "usr/bin", applet));
  for (const { name, text } of await controlParagraphs(packages))
    writeFileSync(join(root, "var/lib/dpkg/status.d", name), text);
  symlinkSync("../usr/lib/os-release", join(root, "etc/os-release"));
  writeFileSync(
    join(root, "etc/ssl/certs/ca-certificates.crt"),
    authorities(join(root, "usr/share/ca-certificates/mozilla")),
  );
  rmSync(join(root, "usr/share/ca-certificates"), { recursive: true });
  writeFileSync(
    join(root, "etc/passwd"),
    `root:x:0:0:root:/root:/bin/sh\nquorate:x:${USER_ID}:${USER_ID}:quorate:/:/bin/false\n`,
  );
  writeFileSync(join(root, "etc/group"), `root:x:0:\nquorate:x:${USER_ID}:\n`);
  mkdirSync(join(root, "tmp"), { recursive: true });
  chmodSync(join(root, "tmp"), 0o1777);
  await copyNode(join(root, "opt/quorate/bin"));
  await copyRestic(join(root, "opt/quorate"));
}

/** Adds restic to the program folder. Agents run it on the host, from the copy that they install for the keeper. */
export async function copyRestic(folder: string): Promise<void> {
  copyFileSync(await resticBinary(), join(folder, "bin/restic"));
  chmodSync(join(folder, "bin/restic"), 0o755);
  copyFileSync(join(import.meta.dirname, "../../e2e/tools/restic/LICENSE"), join(folder, "bin/restic.LICENSE"));
}

/** Fills `folder` with what the image has in /opt/quorate: the program and Node. */
export async function makeProgramFolder(folder: string): Promise<void> {
  await bundleProgram(folder);
  writeWrapper(folder);
  await copyNode(join(folder, "bin"));
}

/** Writes the top layer, which has only the program and is a few megabytes. */
export async function makeProgramLayer(root: string): Promise<void> {
  const folder = join(root, "opt/quorate");
  mkdirSync(folder, { recursive: true });
  await bundleProgram(folder);
  writeWrapper(folder);
}

function authorities(folder: string): string {
  return readdirSync(folder)
    .sort()
    .map((file) => readFileSync(join(folder, file), "utf8"))
    .join("");
}
