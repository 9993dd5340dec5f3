import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { run, waitFor } from "../index.ts";
import type { Machine } from "./machine.ts";

const SERVER = "exec /usr/sbin/sshd -i -f /dev/null -o MaxSessions=100 <>/dev/virtio-ports/line >&0";

/**
 * Opens ssh to a machine, over a serial line. Its guest agent is too slow for many commands, and has no streams. It
 * ends with the machine.
 * @returns the arguments of `ssh` before a line for the machine's shell
 */
export async function openSsh(machine: Machine): Promise<string[]> {
  const [key, control] = [`${machine.line}.key`, `${machine.line}.ssh`];
  const shared = ["-F", "/dev/null", "-o", "LogLevel=ERROR", "-S", control];
  if (!existsSync(key)) await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
  // Bash would take longer to start than most commands.
  await machine.run(["sh", "-ec", "mkdir -p /run/sshd /root/.ssh; usermod -s /bin/sh root"]);
  await machine.write("/root/.ssh/authorized_keys", readFileSync(`${key}.pub`, "utf8"));
  const options = [
    `ProxyCommand=socat - UNIX-CONNECT:${machine.line}`,
    "StrictHostKeyChecking=no",
    "UserKnownHostsFile=/dev/null",
    // Now and then an answer stays in the machine until more bytes come.
    "ServerAliveInterval=1",
    "ServerAliveCountMax=600",
    "KexAlgorithms=curve25519-sha256",
  ];
  spawn("ssh", [...shared, ...options.flatMap((option) => ["-o", option]), "-MN", "-i", key, "root@machine"], {
    stdio: "ignore",
  }).unref();
  await machine.run(["systemd-run", "sh", "-c", SERVER]);
  await waitFor(() => existsSync(control), 120_000, "ssh to the machine");
  return [...shared, "-o", "ProxyCommand=false", "root@machine"];
}
