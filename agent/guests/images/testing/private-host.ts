import { spawn } from "node:child_process";
import { once } from "node:events";
import { type Host, podHost } from "../../../host/index.ts";

const HOLDER = `set -e
mount -t tmpfs -o size=64m,mode=755 tmpfs /var/lib
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/etc/upper /run/etc/work /var/lib/quorate/images
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work overlay /etc
rm -f /etc/environment
echo ready
exec cat`;

export const whyNoPrivateHost: string | false = process.getuid?.() === 0 ? false : "needs root to make namespaces";

/**
 * This machine with its programs and its network, but with its own /etc, /run, and /var/lib of 64 MiB. It has no
 * systemd.
 */
export async function privateHost(): Promise<{ host: Host; stop(): Promise<void> }> {
  const holder = spawn("unshare", ["--mount", "--propagation", "private", "sh", "-c", HOLDER], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const ended = once(holder, "exit");
  const [said] = await Promise.race([once(holder.stdout, "data"), ended]);
  if (String(said) !== "ready\n") throw new Error(`the private host ended with ${said}`);
  return {
    host: podHost(holder.pid),
    stop: async () => {
      holder.stdin.end();
      await ended;
    },
  };
}
