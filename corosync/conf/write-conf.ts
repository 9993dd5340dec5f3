import type { Entry } from "./read-conf.ts";

/** The first line of each corosync.conf that Quorate writes. It tells them from those of others. */
export const WRITTEN_BY_QUORATE = "# Written by Quorate; changes made here are lost.";

/** More than this, and corosync does not read a line. */
const LONGEST_LINE = 510;

/**
 * Writes entries as the text of a corosync.conf. `readConf` reads the same entries from it, if it read them from any
 * file.
 */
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
    // A blank after a lone colon makes the colon the key.
    if (key === "" || key === ":") return [inFull(`:${key === "" ? "" : " "}${value}`)];
    return [inFull(fitting(`${indent}${key}: ${value}`.replace(/ $/, ""), `${key}:${value}`))];
  });
}

function fitting(line: string, short: string): string {
  return Buffer.byteLength(line) > LONGEST_LINE ? short : line;
}

/** Corosync takes one carriage return off the end of each line. */
function inFull(line: string): string {
  return line.endsWith("\r") ? `${line}\r` : line;
}
