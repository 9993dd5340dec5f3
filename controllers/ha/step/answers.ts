/** Validates and consumes the command results that agents write. */
import type { Change, RecordFields } from "./change.ts";
import type { Case, Rule } from "./guest-case.ts";
import type { CommandResult, GuestRecord } from "./types.ts";
import type { World } from "./world.ts";

/** Returns an agent's `result` only if it has the UID of the guest's current command, and is from the guest's node. */
export function answerOf(
  { node, command }: Pick<GuestRecord, "node"> & { readonly command: Pick<GuestRecord["command"], "uid"> },
  result: CommandResult | undefined,
): CommandResult | undefined {
  return result?.uid === command.uid && result.nodeName === node ? result : undefined;
}

/** Whether the CRM has processed a successful result of the guest's current command. */
export function isDone({ processed, command }: Pick<GuestRecord, "processed" | "command">): boolean {
  return processed === `${command.uid}/Ok`;
}

/**
 * Whether a command's result proves that the guest's host has an armed watchdog, and so resets itself if it is lost.
 * Success alone does not prove that, because agents may move and stop guests without arming the watchdog.
 */
export function guards({ outcome, armed }: CommandResult): boolean {
  return armed === true && (outcome === "Ok" || outcome === "Failed");
}

/** Maps a command's outcome to a change of the guest, or to undefined for no change. */
type Consequence = (outcome: CommandResult["outcome"], guest: Case, world: World) => Change | undefined;

/** Builds a rule that applies `consequence` to the result of a guest's current command. Final results apply once. */
export function onAnswer(consequence: Consequence): Rule {
  return (guest, world) => {
    const { record, view } = guest;
    const answer = answerOf(record, view.result);
    if (!answer) return undefined;
    const processed = `${answer.uid}/${answer.outcome}`;
    if (record.processed === processed) return undefined;
    // After `TryAgain` or `Locked`, the agent will write another result for the same command.
    const isFinal = answer.outcome !== "TryAgain" && answer.outcome !== "Locked";
    const taken: RecordFields = isFinal ? { processed, ...(guards(answer) ? { guarded: true } : {}) } : {};
    const change = consequence(answer.outcome, guest, world);
    if (change === undefined) return isFinal ? { record: taken, continues: true } : undefined;
    return { ...change, record: { ...taken, ...change.record } };
  };
}
