/** Checks a small Promela model exhaustively. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";

/** @returns what pan prints */
export async function search(model: string, ...flags: string[]) {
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
