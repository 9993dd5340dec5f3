import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeHost } from "../../host/testing/fake-host.ts";
import { lowerGuestPriority } from "./priority.ts";

test("the guests' slice has less than the default weights and stays active; a restarted agent does not reload systemd", async () => {
  using host = new FakeHost().on(["systemctl"], "");
  await lowerGuestPriority(host);
  await lowerGuestPriority(host);
  assert.match(String(await host.readFile("/run/systemd/system/quorate.slice")), /^CPUWeight=50\nIOWeight=50$/m);
  assert.deepEqual(
    host.commands.map((command) => /daemon-reload|start.*quorate\.slice/.exec(command)?.[0].split(" ")[0]),
    ["daemon-reload", "start", "start"],
  );
});
