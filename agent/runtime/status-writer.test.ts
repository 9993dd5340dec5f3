import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { agentManager, GUESTS, type Guest } from "../../crds/index.ts";
import { ConflictError } from "../../lib/kube/index.ts";
import { patchStatus, writeStatus, writeStatusByUid } from "./index.ts";

const identity = { name: "web", namespace: "lab", uid: "u1" };
const guest = { metadata: { ...identity, resourceVersion: "7", labels: { a: "b" } } } as unknown as Guest;
const status = { state: "Running" } as const;

function recording() {
  const calls: unknown[][] = [];
  const call = async (_type: unknown, ...args: unknown[]) => {
    calls.push(args);
    return undefined as never;
  };
  return { calls, parts: { node: "n1", client: { apply: assert.fail as never, applyStatus: call, mergePatch: call } } };
}

describe("the status writer", () => {
  it("writes by uid to an edited object, but not to a recreated one", async () => {
    const writeTo = (uid) => {
      const stored = { metadata: { ...identity, uid, resourceVersion: "9" } };
      const applyStatus = async (_type, { metadata: { resourceVersion = "9" }, status }) => {
        if (resourceVersion !== "9") throw new ConflictError("Conflict", "modified", []);
        return { ...stored, status };
      };
      return writeStatusByUid(
        { node: "n1", client: { applyStatus, get: async () => stored } as never },
        GUESTS,
        guest,
        status,
      );
    };
    assert.deepEqual((await writeTo("u1")).status, status);
    await assert.rejects(writeTo("u2"), ConflictError);
  });

  it("skips an unchanged status", async () => {
    const { calls, parts } = recording();
    assert.equal(await writeStatus(parts, GUESTS, guest, status, { current: { ...status } }), guest);
    assert.deepEqual(calls, []);
    await writeStatus(parts, GUESTS, guest, status, { current: { state: "Stopped" } });
    assert.deepEqual(calls, [
      [
        { metadata: identity, status },
        { fieldManager: agentManager("n1"), force: true },
      ],
    ]);
  });

  it("writes as the given manager, and for the given revision", async () => {
    const { calls, parts } = recording();
    await writeStatus(parts, GUESTS, guest, status, { manager: "/source", resourceVersion: "7" });
    await writeStatus(parts, GUESTS, guest, status, { manager: "other" });
    await patchStatus(parts, GUESTS, guest, status, { resourceVersion: "7" });
    assert.deepEqual(calls, [
      [
        { metadata: { ...identity, resourceVersion: "7" }, status },
        { fieldManager: `${agentManager("n1")}/source`, force: true },
      ],
      [
        { metadata: identity, status },
        { fieldManager: "other", force: true },
      ],
      [
        { name: "web", namespace: "lab" },
        { metadata: { uid: "u1", resourceVersion: "7" }, status },
        { fieldManager: agentManager("n1"), subresource: "status" },
      ],
    ]);
  });
});
