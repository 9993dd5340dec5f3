import assert from "node:assert/strict";
import { test } from "node:test";
import { firstErrors } from "./lxc-log.ts";

test("the error that LXC logs at every start with cgroup v2 is not given as a cause", () => {
  const busy = `lxc-start ct ERROR cgfsng - ../src/lxc/cgroups/cgfsng.c:__cgfsng_delegate_controllers:3618 - Device or resource busy - Could not enable "+cpuset +cpu +io +memory +pids" controllers in the unified cgroup 9\n`;
  const cause = 'No such file or directory - Failed to exec "/sbin/init"';
  assert.equal(firstErrors(busy), "");
  assert.equal(firstErrors(`${busy}lxc-start ct ERROR start - ../src/lxc/start.c:start:2197 - ${cause}\n`), cause);
});
