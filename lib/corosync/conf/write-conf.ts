import type { Entry } from "./read-conf.ts";

/** The first line of each corosync.conf that Quorate writes, by which it recognizes its own files. */
export const WRITTEN_BY_QUORATE = "# Written by Quorate; changes made here are lost.";

/** The longest line that corosync can read, in bytes. */
const LONGEST_LINE = 510;

/** Serializes entries as a corosync.conf. Any entries that `readConf` produced survive a round trip. */
export function writeConf(entries: readonly Entry[]): string {
  return linesOf(entries, "")
    .map((line) => `${line}\n`)
    .join("");
}

function linesOf(entries: readonly Entry[], indent: string): string[] {
  return entries.flatMap((entry) => {
    if ("name" in entry) {
      const { name } = entry;
      return [
        fitting(`${indent}${name} {`, `${name}{`),
        ...linesOf(entry.entries, `${indent}  `),
        fitting(`${indent}}`, "}"),
      ];
    }
    const { key, value } = entry;
    // Corosync parses `:value` as having an empty key, and `: value` as having the key ":".
    if (key === "" || key === ":") return [inFull(`:${key === "" ? "" : " "}${value}`)];
    return [inFull(fitting(`${indent}${key}: ${value}`.replace(/ $/, ""), `${key}:${value}`))];
  });
}

function fitting(line: string, short: string): string {
  return Buffer.byteLength(line) > LONGEST_LINE ? short : line;
}

/** Doubles a trailing carriage return, because corosync strips one from each line. */
function inFull(line: string): string {
  return line.endsWith("\r") ? `${line}\r` : line;
}
