import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

const skip = process.getuid?.() !== 0 && "needs root to make a network";

test("the addresses of a host are those that others can reach, also one of a routed network on lo", { skip }, () => {
  const setup =
    "ip link set lo up; for a in 198.51.100.1/32 198.51.100.3/24 198.51.100.2/24 fd00:6::1/128; do ip address add $a dev lo; done";
  const program = `import { hostAddresses } from "${import.meta.dirname}/node-status.ts"; console.log(JSON.stringify(hostAddresses()))`;
  const node = [process.execPath, "--disable-warning=ExperimentalWarning", "--input-type=module-typescript", "--eval"];
  const said = execFileSync("unshare", ["--net", "sh", "-ec", `${setup}; exec "$@"`, "sh", ...node, program], {
    encoding: "utf8",
    timeout: 30_000,
  });
  assert.deepEqual(JSON.parse(said), [
    { interface: "lo", address: "198.51.100.1/32" },
    // The primary address of a subnet precedes the secondary one.
    { interface: "lo", address: "198.51.100.3/24" },
    { interface: "lo", address: "198.51.100.2/24" },
    { interface: "lo", address: "fd00:6::1/128" },
  ]);
});
