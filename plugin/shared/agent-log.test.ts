import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ReplicationJob } from "../../crds/index.ts";
import { runsInAgentLog } from "./agent-log.ts";

const job = {
  metadata: { name: "web1.n2", namespace: "lab" },
  status: { sourceNodeName: "n1" },
} as unknown as ReplicationJob;

const api = (pods: readonly string[], log: string) =>
  ({
    list: async (_: unknown, { fieldSelector }: { fieldSelector: string }) => {
      assert.equal(fieldSelector, "spec.nodeName=n1");
      return { items: pods.map((name) => ({ metadata: { name, namespace: "quorate-system" } })) };
    },
    readText: async (path: string) => {
      assert.equal(path, "/api/v1/namespaces/quorate-system/pods/agent-x/log?container=agent");
      return log;
    },
  }) as unknown as Parameters<typeof runsInAgentLog>[0];

describe("the whole log of a job", () => {
  it("has the sending agent's log lines for this job only", async () => {
    const told = [
      { job: "web1.n2", namespace: "lab", run: ["a", "b"], msg: "replicated" },
      { job: "web1.n3", namespace: "lab", run: ["of another job"] },
      { job: "web1.n2", namespace: "prod", run: ["of another cluster"] },
      { job: "web1.n2", namespace: "lab", reason: "NoSpace", run: ["c"] },
    ];
    const log = [...told.map((line) => JSON.stringify(line)), 'cut off {"run":["'].join("\n");
    assert.deepEqual(await runsInAgentLog(api(["agent-x"], log), job), ["a", "b", "c"]);
  });

  it("is on the host if the agent does not run in a pod", async () => {
    await assert.rejects(runsInAgentLog(api([], ""), job), {
      reason: "LogNotFound",
      message: /no run of web1\.n2 is in the log of the agent of n1; .* journalctl -u quorate-agent/,
    });
  });
});
