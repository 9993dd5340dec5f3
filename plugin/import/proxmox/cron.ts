/** Parses the backup jobs in Proxmox VE's vzdump.cron into the structure of its newer jobs.cfg. Runs nothing. Pure. */
import type { Notices } from "../manifests.ts";
import { linesOf, type Section } from "./formats.ts";
import { type Entry, Settings } from "./settings.ts";

const FILE = "vzdump.cron";
const DAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat", "sun"];

export function parseCron(text: string | undefined, notices: Notices): Section[] {
  let count = 0;
  return linesOf(text ?? "").flatMap(({ line, content }): Section[] => {
    // In vzdump.cron, a disabled backup job is a line that is commented out.
    const isDisabled = /^#\s*[0-9*]/.test(content) || /\s#vzdump\s/.test(content);
    if ((content.startsWith("#") && !(isDisabled && content.includes("vzdump"))) || /^\w+=/.test(content)) return [];
    const words = (content.replace(/^#/, "").match(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g) ?? []).map((word) =>
      word.replaceAll(/['"]/g, ""),
    );
    const schedule = scheduleOf(words.slice(0, 5));
    if (schedule === undefined || !/^#?(\/usr\/bin\/)?vzdump$/.test(words[6] ?? "")) {
      notices.add(
        { file: FILE, line },
        "not a backup job with a schedule that Quorate can write, and is left out; write a BackupPolicy for it",
      );
      return [];
    }
    const entries = optionsOf(words.slice(7)).concat([["schedule", schedule]], isDisabled ? [["enabled", "0"]] : []);
    const settings = new Settings(
      { file: FILE, line },
      entries.map(([key, value]): Entry => ({ key, value, line })),
      notices,
    );
    return [{ type: "vzdump", id: `vzdump-${++count}`, settings }];
  });
}

/** Parses vzdump's arguments into key-value pairs. Positional arguments are vmids. */
function optionsOf(words: readonly string[]): [string, string][] {
  const options: [string, string][] = [];
  const vmids: string[] = [];
  let open: [string, string] | undefined;
  for (const word of words) {
    const [, key, value] = /^--?([a-z][\w-]*)(?:=(.*))?$/s.exec(word) ?? [];
    if (key !== undefined) {
      options.push([key, value ?? ""]);
      open = value === undefined ? options.at(-1) : undefined;
    } else if (open !== undefined) [open[1], open] = [word, undefined];
    else vmids.push(word);
  }
  return vmids.length === 0 ? options : [...options, ["vmid", vmids.join()]];
}

/**
 * Converts cron fields to a calendar event. Undefined if both the day of the month and the weekday are set: cron fires
 * when either matches, but a calendar event only when both do.
 */
function scheduleOf(fields: readonly string[]): string | undefined {
  const [minute, hour, day, month, weekday] = fields.map((field) => field.replaceAll("-", ".."));
  if (weekday === undefined || (day !== "*" && weekday !== "*")) return undefined;
  const weekdays = weekday === "0..7" ? "*" : weekday.replaceAll(/[0-7]/g, (number) => DAYS[Number(number)] ?? "");
  const time = `${hour}:${/^[0-9]$/.test(minute ?? "") ? "0" : ""}${minute}`;
  return [weekdays === "*" ? [] : weekdays, day === "*" && month === "*" ? [] : `*-${month}-${day}`, time]
    .flat()
    .join(" ");
}
