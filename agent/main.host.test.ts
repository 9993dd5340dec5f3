import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { until } from "../lib/kube/testing/until.ts";

const skip = process.getuid?.() !== 0 && "needs root for a /run of its own";

test("a second agent on a host names the first, and waits until it exits", { skip }, async (t) => {
  // Another process holds the lock as an agent does, until it is told to go.
  const script = `mount -t tmpfs tmpfs /run && mkdir /run/quorate && echo "process 1, DaemonSet" >/run/quorate/agent.lock &&
    { flock /run/quorate/agent.lock sh -c 'echo held >&2; read _' <&3 & }
    while flock --nonblock /run/quorate/agent.lock true; do sleep 0.05; done
    exec "$@"`;
  const program = [
    process.execPath,
    "--disable-warning=ExperimentalWarning",
    "bin/main.ts",
    "agent",
    "--node-name",
    "n1",
  ];
  const child = spawn(
    "unshare",
    ["--mount", "sh", "-c", `exec 3<&0; ${script}`, "sh", ...program, "--kubeconfig", "/nowhere/kubeconfig"],
    { cwd: `${import.meta.dirname}/..`, stdio: ["pipe", "pipe", "pipe"] },
  );
  t.after(() => {
    child.stdin.end();
    child.kill("SIGKILL");
  });
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));
  const says = (what: string) => until(`the agent says "${what}"`, () => printed.includes(what));
  await says("another agent serves this host (process 1, DaemonSet)");
  assert.ok(!printed.includes("/nowhere"), "it has not even looked for its API server");
  child.stdin.end("go\n");
  await says("/nowhere/kubeconfig");
});

test("an agent detects hung guests even when no API server answers", {
  skip,
  timeout: 60_000,
}, async (t) => {
  const kubeconfig = JSON.stringify({
    "current-context": "x",
    contexts: [{ name: "x", context: { cluster: "x", user: "x" } }],
    clusters: [{ name: "x", cluster: { server: "https://127.0.0.1:1" } }],
    users: [{ name: "x", user: { token: "x" } }],
  });
  // Without systemd, the observation fails and logs an error.
  const script = `mount -t tmpfs tmpfs /run && ip link set lo up && echo '${kubeconfig}' >/run/config && exec "$@" 2>&1`;
  const agent = [process.execPath, "bin/main.ts", "agent", "--node-name", "n1", "--kubeconfig", "/run/config"];
  const child = spawn("unshare", ["--mount", "--net", "sh", "-c", script, "sh", ...agent], {
    cwd: `${import.meta.dirname}/..`,
  });
  t.after(() => child.kill("SIGKILL"));
  for await (const line of createInterface({ input: child.stdout })) if (line.includes("paused-guests")) return;
  assert.fail("the agent has ended");
});
