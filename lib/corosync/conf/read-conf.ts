import { QuorateError } from "../../errors.ts";
import { Cmap } from "./cmap.ts";

export interface Setting {
  readonly key: string;
  readonly value: string;
}

export interface Section {
  readonly name: string;
  readonly entries: readonly Entry[];
}

export type Entry = Setting | Section;

export interface Conf {
  /** The sections and settings in file order, without comments. */
  readonly entries: readonly Entry[];
  /** The settings as corosync stores them, by the names that `corosync-cmapctl` shows. */
  readonly settings: ReadonlyMap<string, string>;
}

/** Corosync's line buffer has 512 bytes, including the newline and the terminating NUL. */
const LONGEST_LINE = 510;
const LONGEST_PATH = 254;

/**
 * Parses a corosync.conf, accepting exactly the files that corosync 3.1 accepts. Two host-specific checks are omitted:
 * whether the `uidgid` users exist, and which crypto and compression models corosync was built with.
 * @throws QuorateError InvalidConfig, with the line number
 */
export function readConf(text: string): Conf {
  const cmap = new Cmap();
  const root: Open = { path: "", entries: [] };
  const open = [root];
  const lines = text.split("\n");
  // A trailing newline does not start another line.
  if (lines.at(-1) === "") lines.pop();
  for (const [index, line] of lines.entries()) {
    const problem = take(line, index === lines.length - 1 && !text.endsWith("\n"), open, cmap);
    if (problem !== undefined) throw refused(index + 1, problem);
  }
  const unclosed = open.at(-1);
  if (unclosed !== undefined && unclosed !== root)
    throw refused(lines.length, `the file ends, and section ${unclosed.path} is not closed`);
  return { entries: root.entries, settings: cmap.settings };
}

interface Open {
  readonly path: string;
  readonly entries: Entry[];
}

/** Parses one corosync.conf line into the open sections and `cmap`. @returns why corosync would reject it, if so */
function take(raw: string, isCutOff: boolean, open: Open[], cmap: Cmap): string | undefined {
  const line = wholeLine(raw, isCutOff);
  if (line === undefined) return `the line is longer than ${LONGEST_LINE} bytes`;
  const section = open.at(-1);
  if (section === undefined || /^[ \t]*(#|$)/.test(line)) return undefined;
  const pathOf = (name: string) => (section.path === "" ? name : `${section.path}.${name}`);
  const isTooLong = (name: string) => Buffer.byteLength(section.path) + Buffer.byteLength(name) + 1 > LONGEST_PATH;
  if (line.includes("{")) {
    const [name, rest] = partAt(line, "{");
    if (name === "") return "there is no name before {";
    if (rest !== "") return `there is ${JSON.stringify(rest)} after {`;
    if (isTooLong(name)) return `the name of section ${name} is too long`;
    const entries: Entry[] = [];
    section.entries.push({ name, entries });
    open.push({ path: pathOf(name), entries });
    return cmap.begin(pathOf(name));
  }
  if (line.includes(":")) {
    const [key, value] = partAt(line, ":");
    if (isTooLong(key)) return `the name of setting ${key} is too long`;
    section.entries.push({ key, value });
    return cmap.set(pathOf(key), key, value);
  }
  if (!line.includes("}")) return `${JSON.stringify(line.trim())} is no section and no setting`;
  if (line.replace(/^[ \t]+/, "") !== "}") return "there is something else beside }";
  if (open.length === 1) return "there is no open section to close";
  open.pop();
  return cmap.end();
}

/** Strips a line's trailing whitespace. Undefined if corosync rejects the line for its length or a NUL byte. */
function wholeLine(raw: string, isCutOff: boolean): string | undefined {
  // A file damaged by a power cut may be full of NUL bytes, which corosync treats as empty lines.
  if (/^\0+$/.test(raw)) return "";
  const [line = "", ...more] = raw.split("\0");
  if (Buffer.byteLength(raw) > LONGEST_LINE || (more.length > 0 && line !== "" && !isCutOff)) return undefined;
  return line.replace(/\r$/, "").replace(/[ \t]+$/, "");
}

/**
 * Splits `key: value` or `name {` at the separator `mark`, and trims the blanks around it. It copies a quirk of
 * corosync's parser: in `: value`, the key is the colon itself.
 */
function partAt(line: string, mark: string): [string, string] {
  const after = line.slice(line.indexOf(mark) + 1).replace(/^[ \t]+/, "");
  const before = line.slice(0, line.length - after.length - 1).replace(/^[ \t]+/, "");
  return [before.replace(/(?<=.)[ \t:{]+$/s, ""), after];
}

function refused(line: number, problem: string): QuorateError {
  return new QuorateError("InvalidConfig", `line ${line}: ${problem}`);
}
