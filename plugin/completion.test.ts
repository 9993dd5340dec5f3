import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { completions } from "./completion.ts";
import { program } from "./program.ts";

const names = async (plural, flags) => [`${plural}@${flags.get("namespace") ?? ""}`];
const after = async (line, list = names) =>
  (await completions(await program(line.split(" ").slice(0, -1)), line.split(" "), list))
    .map((choice) => choice.split("\t")[0])
    .join(" ");

describe("shell completion", () => {
  for (const [line, choices] of [
    ["st", "status start stop :4"],
    ["replication r", "run :4"],
    ["status --w", "--watch :4"],
    ["stop --w", "--wait :4"],
    ["status -o ", "json yaml wide :4"],
    ["status --output=j", "json :4"],
    ["status ", ":4"],
    ["why -n ", "namespaces@ :4"],
    ["-n lab why ", "guests@lab :4"],
    ["why -nlab ", "guests@lab :4"],
    ["why --namespace=lab web1 ", ":4"],
    ["stop guests@ ", ":4"],
    ["migrate ", "guests@ :4"],
    ["migrate web1 ", "guests@ clusternodes@ :4"],
    ["maintenance n1 o", "on off :4"],
    ["simulate --lose ", "clusternodes@ :4"],
    ["replication log ", "replicationjobs@ :4"],
    ["snapshot restore ", "guestsnapshots@ :4"],
    ["clone first ", ":4"],
    ["create guest ", ":4"],
    ["disarm ", "freeze ignore :4"],
    ["check -f ", ":0"],
  ])
    it(`completes "${line}"`, async () => assert.equal(await after(line), choices));

  it("offers nothing when the cluster does not answer", async () =>
    assert.equal(await after("why ", () => Promise.reject(new Error("away"))), ":4"));
});
