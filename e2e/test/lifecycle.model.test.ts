/** The lifecycle of a guest without HA (controllers/ha/step/lifecycle.pml), checked by spin: it never runs twice, and each rule is needed. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, it } from "node:test";
import { execa } from "execa";
import { LONG } from "../../lib/testing/long.ts";

const model = resolve(import.meta.dirname, "../../controllers/ha/step/lifecycle.pml");

/** @returns what pan prints */
async function search(...flags: string[]) {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-model-"));
  try {
    await execa("spin", ["-a", ...flags, model], { cwd });
    await execa("tcc", ["-w", "-DSAFETY", "-o", "pan", "pan.c"], { cwd });
    const { stdout } = await execa("./pan", ["-m1000000"], { cwd });
    assert.doesNotMatch(stdout, /max search depth too small|out of memory/, "the search was cut short");
    return stdout;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

describe("a guest without HA, model-checked", () => {
  it("never runs twice", async () => assert.match(await search(), /errors: 0\n/));

  for (const defect of LONG ? ["FORCE_BY_TIME", "NO_REREAD", "NO_REVISION", "NO_GATE"] : [])
    it(`runs twice with ${defect}`, async () => assert.match(await search(`-D${defect}`), /assertion violated/));
});
