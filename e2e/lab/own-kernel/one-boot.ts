import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { QuorateError } from "../../../lib/errors.ts";
import { ensureDebianRoot } from "../debian-root.ts";
import { lastLines, run, shellWords } from "../run.ts";
import { umlCommand } from "./uml.ts";

const PARAMETERS = [
  ...["ssl=null", "pty.legacy_count=0"],
  // Debian's build copies multi-page mappings wrongly at a fork, and panics. Node maps such rings for io_uring.
  "sysctl.kernel.io_uring_disabled=2",
];

/**
 * Boots Debian's kernel, runs one command as its only program, and powers off. The command sees this machine's files,
 * read-only, and an empty /run and /dev/shm. The boot takes about two seconds, and needs no lab.
 * Debian's own programs are below `$DEBIAN_ROOT`.
 *
 * @param modules of the kernel, which loads none by itself
 * @returns the console, with what the command printed
 * @throws QuorateError CommandFailed, with the end of the console
 */
export async function runOnDebianKernel(command: readonly string[], modules: readonly string[] = []): Promise<string> {
  const root = await ensureDebianRoot((line) => process.stderr.write(`${line}\n`), 13, [], "own");
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-kernel-"));
  const init = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin TMPDIR=/run HOME=/run DEBIAN_ROOT=${shellWords([root])}
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t tmpfs tmpfs /run; mount -m -t tmpfs tmpfs /dev/shm
ln -s /proc/self/fd /dev/fd
mkdir /run/lib; ln -s ${shellWords([join(root, "usr/lib/uml/modules")])} /run/lib/modules
for module in ${shellWords(modules)}; do modprobe --dirname /run "$module"; done
cd ${shellWords([process.cwd()])}
{ ${shellWords(command)}; echo "exit status $?"; } 2>&1 | cat
echo o >/proc/sysrq-trigger; sleep 60
`;
  const script = join(folder.path, "init");
  writeFileSync(script, init, { mode: 0o755 });
  const parameters = ["mem=1G", "rootfstype=hostfs", "ro", "quiet", `init=${script}`, `uml_dir=${folder.path}`];
  // The kernel signals its process group when it ends. The namespace ends its processes after a timeout.
  const isolated = ["unshare", "--pid", "--kill-child", "--mount-proc", "setsid", "--wait"];
  const options = { timeoutMs: 600_000, exitCodes: [0, 1, 134], shownAs: command.join(" ") };
  const boot = await umlCommand(join(root, "usr/bin/linux.uml"), root, [...PARAMETERS, ...parameters]);
  const { stdout } = await run([...isolated, ...boot], options);
  if (/^exit status 0\s*$/m.test(stdout)) return stdout.replaceAll("\r", "");
  throw new QuorateError("CommandFailed", `${command.join(" ")} failed on Debian's kernel:\n${lastLines(stdout, 60)}`);
}
