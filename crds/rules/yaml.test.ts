import assert from "node:assert/strict";
import { it } from "node:test";
import { toYaml } from "./yaml.ts";

it("quotes the strings that kubectl would read as numbers, and nothing else", () => {
  for (const text of ["0X1F", "0B1", "-0o7", "0_x1", "1_0e3", "0b-1"]) assert.equal(toYaml([text]), `- '${text}'\n`);
  for (const value of [7, -1.5, "4Gi", "10.6.0.1"]) assert.equal(toYaml([value]), `- ${value}\n`);
});
