/** The console commands as a user runs them, for tests against an API server or a lab. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { execa } from "execa";
import { until } from "../../../lib/kube/testing/until.ts";

const PLUGIN = join(import.meta.dirname, "../../../bin/kubectl-quorate");

export interface User {
  readonly kubeconfig: string;
  readonly namespace: string;
}

/** `kubectl quorate` as a process with pipes. Disposal ends it. */
export function startPlugin({ kubeconfig, namespace }: User, ...args: string[]) {
  const child = execa(PLUGIN, ["-n", namespace, ...args], { env: { KUBECONFIG: kubeconfig }, reject: false });
  const printed = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) child[name].on("data", (data) => (printed[name] += data));
  return {
    stdin: child.stdin,
    printed,
    ended: child.then(({ exitCode }) => ({ exitCode, ...printed })),
    untilPrinted: (name: "stdout" | "stderr", pattern: RegExp, seconds = 90) =>
      until(
        `${args.join(" ")} prints ${pattern}`,
        () => pattern.exec(printed[name]) ?? assert.fail(`it printed ${printed.stdout.slice(-500)}${printed.stderr}`),
        seconds,
      ),
    [Symbol.dispose]: () => void child.kill(),
  };
}

/**
 * Types a line on the serial console, once the guest runs, and waits for the answer.
 * @returns all that the console printed
 */
export async function typeOnConsole(user: User, guest: string, line: string, answer: RegExp): Promise<string> {
  using plugin = startPlugin(user, "console", guest, "--wait");
  plugin.stdin.write(`${line}\n`);
  await plugin.untilPrinted("stdout", answer);
  plugin.stdin.end();
  assert.equal((await plugin.ended).exitCode, 0, plugin.printed.stderr);
  return plugin.printed.stdout;
}

/** What a VNC viewer reads first: `RFB 003.008\n`. */
export async function vncGreeting(user: User, guest: string): Promise<string> {
  using plugin = startPlugin(user, "vnc", guest);
  const [, port] = await plugin.untilPrinted("stdout", /vnc:\/\/127\.0\.0\.1:(\d+) /);
  const viewer = connect(Number(port), "127.0.0.1");
  const [greeting] = await Promise.race([once(viewer, "data"), once(viewer, "end")]);
  viewer.destroy();
  return String(greeting ?? plugin.printed.stderr);
}
