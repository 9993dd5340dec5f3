/** Replaces former field names in YAML or JSON text word by word, preserving comments and layout. Pure. */
import { isDeepStrictEqual } from "node:util";
import { constructFromEvents, type Event, parseEvents, YAML11_SCHEMA, YAMLException } from "js-yaml";
import { QuorateError } from "../../lib/errors.ts";
import { type Edit, edited, editsOf } from "./names.ts";
import { entryAt, type Span, spansOf } from "./spans.ts";

/** The limit on values after expanding YAML aliases, with which a small file could otherwise exhaust memory. */
const MAX_VALUES = 10_000_000;

interface Splice {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/** Renames outdated fields in YAML text. Throws FileNotReadable if it is invalid, or cannot be edited in place. */
export function upgradeText(text: string, file: string): { text: string; edits: Edit[] } {
  if (!text.includes("quorate.dev/")) return { text, edits: [] };
  const found = parse(text, file).map(({ root, data }) => ({ root, data, edits: editsOf(data) }));
  const edits = found.flatMap((each) => each.edits);
  if (edits.length === 0) return { text, edits };
  const source = forParser(text);
  const splices = found.flatMap((each) => each.edits.flatMap((edit) => splicesOf(source, each.root, edit, file)));
  const result = splices
    .sort((a, b) => b.start - a.start)
    .reduce((before, splice) => before.slice(0, splice.start) + splice.text + before.slice(splice.end), text);
  // Reparse and compare the edited text, because an edit under a YAML anchor also changes all its aliases.
  const wanted = found.map((each) => edited(each.data, each.edits));
  if (!isDeepStrictEqual(dataOf(result, file), wanted)) throw notInPlace(file, "its former names");
  return { text: result, edits };
}

/** Replaces characters that upset the YAML parser (lone CRs, and 0x80 to 0x9f) one for one, so offsets stay valid. */
function forParser(text: string): string {
  return text
    .replaceAll(/\r(?!\n)/g, "\n")
    .replaceAll(/[\x80-\x9f]/g, (control) => String.fromCharCode(control.charCodeAt(0) + 0x100));
}

function parse(text: string, file: string): { root: Span | undefined; data: unknown }[] {
  try {
    const source = forParser(text);
    // Parse YAML as kubectl does: unknown tags are ignored, and `yes` and `no` are booleans.
    const events = eventsOf(source).map((event) =>
      "tagStart" in event && !source.startsWith("!!", event.tagStart) ? { ...event, tagStart: -1, tagEnd: -1 } : event,
    );
    const roots = spansOf(source, events);
    const documents = expanded(constructFromEvents(events, { source, schema: YAML11_SCHEMA }));
    return documents.map((data, index) => ({ root: roots[index], data }));
  } catch (error) {
    const why =
      error instanceof YAMLException
        ? `${error.reason} at line ${(error.mark?.line ?? 0) + 1}`
        : (error as Error).message.replace(/\n.*/s, "");
    throw new QuorateError("FileNotReadable", `${file} is no valid YAML: ${why}; correct it, or leave the file out`);
  }
}

/**
 * Parses YAML into parser events, accepting under-indented closing brackets as kubectl does. The parser rejects them,
 * so a second attempt replaces the line break before each with spaces, which keeps all offsets.
 */
function eventsOf(source: string): Event[] {
  try {
    return parseEvents(source, {});
  } catch (error) {
    if (!(error instanceof YAMLException) || error.reason !== "deficient indentation") throw error;
    const joined = source.replaceAll(/(?: #[^\n"']*)?\r?\n(?= *[\]}])/g, (lineEnd) => " ".repeat(lineEnd.length));
    return parseEvents(joined, {});
  }
}

/** Deep-copies parsed YAML documents, so that editing an aliased value does not also change its anchor. */
function expanded(documents: unknown[]): unknown[] {
  let values = 0;
  const counted = (_: string, value: unknown) => {
    if (++values > MAX_VALUES) throw new Error("its aliases expand to too many values");
    return value;
  };
  return JSON.parse(JSON.stringify(documents, counted));
}

function dataOf(text: string, file: string): unknown[] | undefined {
  try {
    return parse(text, file).map(({ data }) => data);
  } catch {
    return undefined;
  }
}

function splicesOf(text: string, root: Span | undefined, { path, name, value }: Edit, file: string): Splice[] {
  const entry = entryAt(root, path);
  if (entry === undefined) throw notInPlace(file, path.join("."));
  const { key, value: old } = entry;
  if (name === undefined) return [removal(text, entry.inFlow, key.start, old.end)];
  const quoteOf = ({ start }: Span) => /^["']/.exec(text.charAt(start))?.[0] ?? "";
  const replaceScalar = ({ start, end }: Span, now: string, quote: string): Splice => ({
    start,
    end,
    text: quote + now + quote,
  });
  const renamed = replaceScalar(key, name, quoteOf(key));
  return value === undefined ? [renamed] : [renamed, replaceScalar(old, value, quoteOf(old) || quoteOf(key))];
}

/** The text edit that removes the YAML mapping entry between offsets `start` and `end`, with its line or comma. */
function removal(text: string, inFlow: boolean, start: number, end: number): Splice {
  const [before, after] = [text.slice(0, start), text.slice(end)];
  const length = (pattern: RegExp, part: string) => pattern.exec(part)?.[0].length ?? 0;
  if (inFlow) {
    const comma = length(/^\s*,\s*/, after);
    const comesLast = before.trimEnd().endsWith(",") && comma === 0;
    return { start: comesLast ? before.trimEnd().length - 1 : start, end: end + comma, text: "" };
  }
  const lineStart = before.lastIndexOf("\n") + 1;
  const lineEnd = text[end - 1] === "\n" ? end : end + length(/^[^\n]*\n?/, after);
  if (before.slice(lineStart).trim() === "") return { start: lineStart, end: lineEnd, text: "" };
  // The key to remove begins a YAML list item (`- key: value`). Keep the dash, and pull the next key up behind it.
  return { start, end: lineEnd + length(/^ */, text.slice(lineEnd)), text: "" };
}

function notInPlace(file: string, what: string): QuorateError {
  return new QuorateError(
    "FileNotReadable",
    `${file}: ${what} cannot be replaced in place, as with YAML anchors and aliases; write the values out, or change the names by hand (docs/reference/api/former-names.md)`,
  );
}
