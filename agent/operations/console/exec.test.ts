import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { readFrame, sendFrame } from "../../../controllers/relay/index.ts";
import { serveExec } from "./exec.ts";

test("a command's terminal gets each valid size of the user's window", async () => {
  const [user, agent] = duplexPair();
  const sizes = [];
  const served = serveExec(agent, async () => Object.assign(spawn("cat"), { resize: (...size) => sizes.push(size) }));
  await sendFrame(user, "Input", JSON.stringify({ command: ["cat"], followsSize: true }));
  assert.equal((await readFrame(user)).kind, "Size");
  for (const size of ["40 120", "-1 x", "50 132"]) await sendFrame(user, "Size", size);
  await sendFrame(user, "Input", "");
  assert.equal((await readFrame(user)).kind, "ExitCode");
  await served;
  assert.deepEqual(sizes, [
    [40, 120],
    [50, 132],
  ]);
});
