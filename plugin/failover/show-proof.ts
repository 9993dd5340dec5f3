import type { Style } from "../shared/palette.ts";
import type { FenceCheck } from "./prove.ts";

/** Formats the evidence that a fenced host was off: one line for each check, then the verdict. */
export function showProof({ name, by, fenceTime, holds, steps }: FenceCheck, { colours }: Style): string {
  const when = fenceTime === undefined ? "" : ` at ${fenceTime}`;
  const lines = steps.map(({ holds, says }, index) => {
    const mark = holds ? colours.good("ok   ") : colours.bad("FAILS");
    return `${String(index + 1).padStart(2)}  ${mark}  ${says}`;
  });
  const failed = steps.flatMap((step, index) => (step.holds ? [] : [index + 1]));
  const verdict = holds
    ? colours.good("The proof holds.")
    : colours.bad(`The proof does not hold: see ${failed.length === 1 ? "step" : "steps"} ${failed.join(", ")}.`);
  return `${colours.strong(name)} was fenced${when} (${by})\n\n${lines.join("\n")}\n\n${verdict}\n`;
}
