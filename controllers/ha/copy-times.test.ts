import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { rfc3339 } from "../../lib/kube/index.ts";
import { CopyTimes } from "./copy-times.ts";

const time = (seconds) => rfc3339(seconds * 1000);

/** The time of a copy from n1. All values are seconds: `stamp` and `renewal` on the clock of n1. */
function dated({ stamp, renewal, wall, elapsed = 0 }, times = new CopyTimes()) {
  const objects = {
    guests: [{ status: { vmid: 100, lastNodeName: "n1" } }],
    leases: [{ metadata: { name: "quorate-agent-n1" }, spec: { holderIdentity: "n1/b", renewTime: time(renewal) } }],
    inventories: [{ status: { disks: [{ vmid: 100, dataTime: time(stamp) }] } }],
  };
  const [{ status }] = times.corrected(objects, { elapsedMs: elapsed * 1000, wallMs: wall * 1000 });
  return Date.parse(status.disks[0].dataTime) / 1000;
}

describe("the time of a copy", () => {
  for (const [what, stamp, renewal, expected] of [
    ["stays if the clocks agree", 990, 1001, 990],
    ["stays if the last renewal is old", 500, 600, 500],
    ["is corrected by the lead of its source's clock", 8990, 9000, 990],
    ["is not later than its first report", 1100, 1000, 1000],
    ["stays unknown if nothing explains it", 9000, 1000, 9000],
  ])
    it(what, () => assert.equal(dated({ stamp, renewal, wall: 1000 }), expected));

  it("keeps its age when either clock is set back", () => {
    const times = new CopyTimes();
    dated({ stamp: 1110, renewal: 1120, wall: 1000 }, times);
    assert.equal(dated({ stamp: 1110, renewal: 1200, wall: 1200, elapsed: 200 }, times), 990);
    assert.equal(dated({ stamp: 1110, renewal: 1200, wall: 700, elapsed: 200 }, times), 490);
  });
});
