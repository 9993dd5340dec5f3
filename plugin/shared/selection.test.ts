import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Command } from "commander";
import { GUESTS } from "../../crds/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import { UnreachableError } from "../../lib/kube/index.ts";
import { addSelection, forEachOf, objectNames, selectedNames } from "./selection.ts";

describe("a command that acts on several objects", () => {
  const parse = async (...words: string[]) => {
    const command = new Command("move").argument("<names...>", "", objectNames).exitOverride();
    await addSelection(command, "guests", 1)
      .action(() => undefined)
      .parseAsync(words, { from: "user" });
  };

  it("takes names, labels or all, and not two of them", async () => {
    for (const words of [
      ["web1", "n2"],
      ["web1", "web2", "n2"],
      ["-l", "tier=web", "n2"],
      ["--all", "n2"],
    ])
      await parse(...words);
    for (const words of [["n2"], ["web1", "n2", "--all"], ["n2", "--all", "-l", "tier=web"]])
      await assert.rejects(parse(...words), { reason: "Usage" }, words.join(" "));
  });

  const guests = (...names: string[]) => ({
    list: async () => ({ items: names.map((name) => ({ metadata: { name } })), resourceVersion: "1" }) as never,
  });

  it("finds the selected objects", async () => {
    assert.deepEqual(await selectedNames(guests(), GUESTS, "lab", ["web1"], {}), ["web1"]);
    assert.deepEqual(await selectedNames(guests("web2", "web1"), GUESTS, "lab", [], { all: true }), ["web1", "web2"]);
    await assert.rejects(selectedNames(guests(), GUESTS, "lab", [], { selector: "tier=web" }), {
      reason: "NothingSelected",
      message: 'namespace "lab" has no Guest with the labels "tier=web"',
    });
  });

  const attempt = async (names: string[], failures: Record<string, Error>) => {
    const told: string[] = [];
    const act = async (name: string) => {
      const failure = failures[name];
      if (failure !== undefined) throw failure;
      told.push(`${name} done`);
    };
    const outcome = await forEachOf(names, act, (problem) => told.push(problem)).then(
      () => "ok",
      (error: Error) => error.message,
    );
    return [...told, outcome];
  };
  const full = new QuorateError("NoSpace", "tank is full");

  it("continues after one has failed, and fails at the end", async () => {
    assert.deepEqual(await attempt(["a", "b", "c"], { b: full }), [
      "a done",
      "error: tank is full",
      "c done",
      "1 of 3 failed: b",
    ]);
    assert.deepEqual(await attempt(["a", "b"], {}), ["a done", "b done", "ok"]);
  });

  it("reports a single object's failure once, and stops early when the API server is unreachable", async () => {
    assert.deepEqual(await attempt(["a"], { a: full }), ["tank is full"]);
    const gone = new UnreachableError("ApiServerUnreachable", 0, "no answer");
    assert.deepEqual(await attempt(["a", "b", "c"], { b: gone }), ["a done", "no answer"]);
  });
});
