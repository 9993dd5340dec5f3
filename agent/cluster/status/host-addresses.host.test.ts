import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

const skip = process.getuid?.() !== 0 && "needs root to make a network";

test("the addresses of a host are those that others can reach, also one of a routed network on lo", { skip }, () => {
  const setup = "ip link set lo up; ip address add 198.51.100.1/32 dev lo; ip address add fd00:6::1/128 dev lo";
  const program = `import { hostAddresses } from "${import.meta.dirname}/node-status.ts"; console.log(JSON.stringify(hostAddresses()))`;
  const node = [process.execPath, "--disable-warning=ExperimentalWarning", "--input-type=module-typescript", "--eval"];
  const said = execFileSync("unshare", ["--net", "sh", "-ec", `${setup}; exec "$@"`, "sh", ...node, program], {
    encoding: "utf8",
    timeout: 30_000,
  });
  assert.deepEqual(JSON.parse(said), [
    { interface: "lo", address: "198.51.100.1/32" },
    { interface: "lo", address: "fd00:6::1/128" },
  ]);
});
