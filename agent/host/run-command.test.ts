import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { runCommand } from "./run-command.ts";

test("a command that ends during a stall of this process has not timed out", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-stall-"));
  const pidFile = join(folder.path, "pid");
  // Timers are the event loop's next phase.
  await setImmediate();
  const result = runCommand([], "sh", ["-c", 'echo $$ >"$0"; echo done', pidFile], { timeoutMs: 1 });
  // Its SIGCHLD is pending once it is a zombie.
  const untilEnded = 'until sleep 0.01; test -s "$0" && grep -q zombie "/proc/$(cat "$0")/status"; do :; done';
  execFileSync("sh", ["-c", untilEnded, pidFile]);
  assert.equal((await result).stdout, "done\n");
});

test("gives up on output that a process outside the command's group holds open", async () => {
  let pid = 0;
  const onOutput = (text: string) => {
    pid = Number(text);
    abort.abort();
  };
  const abort = new AbortController();
  const args = ["--fork", "sh", "-c", "echo $$; exec sleep 60"];
  const result = runCommand([], "setsid", args, { timeoutMs: 60_000, signal: abort.signal, onOutput });
  await assert.rejects(result, { reason: "CommandAborted" });
  assert.ok(pid > 0 && process.kill(pid));
});

test("a command may leave its input unread, and an error does not quote the input", async () => {
  const options = { timeoutMs: 60_000, input: "secret".repeat(1 << 20) };
  assert.equal((await runCommand([], "true", [], options)).exitCode, 0);
  await assert.rejects(runCommand([], "false", [], options), { message: "false: exit code 1" });
  await assert.rejects(runCommand([], "cat", ["\0"], options), { reason: "CommandFailed" });
  await assert.rejects(runCommand([], "/", [], options), { reason: "CommandFailed", message: /EACCES/ });
});
