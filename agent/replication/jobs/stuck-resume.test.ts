import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { QuorateError } from "../../../lib/errors.ts";
import type { VolumeState } from "../../storage/drivers/index.ts";
import { replicate } from "./run.ts";
import { root, ToyNodes } from "./testing/toy-nodes.ts";

/**
 * The toy cannot resume. So the target here only says that it has a part of the unreadable snapshot, as ZFS does after
 * such a stream.
 */
for (const kind of ["full", "incremental"])
  test(`a ${kind} stream that is stuck at an unreadable snapshot gives way to a newer one`, async () => {
    await using nodes = await ToyNodes.start();
    const { n1, n2 } = nodes;
    const parts = nodes.parts(n1, n2, (await nodes.serve(n2)).port);
    const run = () => replicate({ job: "100-0", source: "n1", target: "n2", volumes: [root] }, parts);
    if (kind === "incremental") assert.equal((await run()).outcome, "Succeeded");

    const storage = n1.storage.replication ?? assert.fail();
    const send = storage.send.bind(storage);
    let unreadable: { from?: string; to: string } | undefined;
    let token = "a";
    let advances = true;
    storage.send = (id, step) => {
      unreadable ??= { ...(step.from && { from: step.from.id }), to: step.to.id };
      if (step.to.id !== unreadable.to) return send(id, step);
      if (advances) token += "a";
      return { command: "false", args: [] };
    };
    const resumable = (state: VolumeState): VolumeState => ({ ...state, abilities: ["Resume"] });
    const [inspect, describe] = [n1.storage.inspect.bind(n1.storage), parts.target.describe.bind(parts.target)];
    n1.storage.inspect = async (ids) => (await inspect(ids)).map(resumable);
    parts.target.describe = async (volumes) =>
      (await describe(volumes)).map((state) => ({
        ...resumable(state),
        ...(unreadable && { partial: { ...unreadable, token } }),
      }));

    await nodes.write(n1, "damaged");
    assert.equal((await run()).outcome, "Failed");
    await nodes.write(n1, "sound");
    assert.equal((await run()).outcome, "Failed", "a stream that came further is not given up");
    advances = false;
    const result = await run();
    assert.ok(result.outcome === "Succeeded", result.log.join("\n"));
    assert.match(result.log.join(), /cannot be resumed, and is left out/);
    assert.equal(result.volumes[0]?.kind, kind);
    assert.equal(await nodes.takeOver(n2), "sound");
  });

test("a copy that rejects every incremental stream is set aside only with consent, then sent in full", async () => {
  await using nodes = await ToyNodes.start();
  const { n1, n2 } = nodes;
  const parts = nodes.parts(n1, n2, (await nodes.serve(n2)).port);
  const run = async (settings = {}) => {
    const result = await replicate({ job: "100-0", source: "n1", target: "n2", volumes: [root], settings }, parts);
    return result.outcome === "Failed" ? result.reason : result.volumes[0]?.kind;
  };
  await run();
  const receive = parts.target.receive.bind(parts.target);
  parts.target.receive = (stream) =>
    stream.step.from ? Promise.reject(new QuorateError("NoCommonBase", "the copy has large blocks")) : receive(stream);
  await nodes.write(n1, "new");
  const consent = { setAsideOnNodeName: "n2" };
  const outcomes = [await run(), await run(), await run(consent), await run(consent)];
  assert.deepEqual(outcomes, ["NoCommonBase", "NoCommonBase", "Aborted", "full"]);
  assert.equal(await nodes.takeOver(n2), "new");
});

test("a run is aborted while its target does not answer", async () => {
  await using nodes = await ToyNodes.start();
  const abort = new AbortController();
  await using silent = createServer((socket) => {
    socket.resume();
    abort.abort();
  });
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const parts = nodes.parts(nodes.n1, nodes.n2, (silent.address() as AddressInfo).port);
  const asked = parts.target.session(() => parts.target.describe([root]), abort.signal);
  await assert.rejects(asked, { reason: "Aborted" });
});
