import assert from "node:assert/strict";
import { test } from "node:test";
import type { Host } from "../../../host/index.ts";
import { fillZvol } from "./zfs-formats.ts";

test("a new zvol is filled only after udev has handled its events", async () => {
  const answers = { readlink: "/dev/zd0", "/lib/udev/zvol_id": "tank/new" };
  const commands: string[] = [];
  const run = async (command: string) => {
    commands.push(command);
    return { stdout: answers[command] ?? "", stderr: "", exitCode: 0 };
  };
  await fillZvol({ run } as unknown as Host, "tank/new", "/image");
  assert.deepEqual(commands, ["readlink", "udevadm", "/lib/udev/zvol_id", "blkdiscard", "dd"]);
});
