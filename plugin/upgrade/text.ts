/** Replaces former field names in YAML or JSON text word by word, preserving comments and layout. Pure. */
import { isDeepStrictEqual } from "node:util";
import { constructFromEvents, type Event, parseEvents, YAML11_SCHEMA, YAMLException } from "js-yaml";
import { QuorateError } from "../../lib/errors.ts";
import { type Edit, edited, editsOf } from "./names.ts";
import { entryAt, type Span, spansOf } from "./spans.ts";

/** Aliases can make a small text stand for more data than fits into memory. */
const MAX_VALUES = 10_000_000;

interface Splice {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/**
 * @throws QuorateError FileNotReadable when the text is no YAML, or a former name cannot be replaced where it stands.
 */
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
  // Verify the result, because an edited node may have an anchor that aliases refer to.
  const wanted = found.map((each) => edited(each.data, each.edits));
  if (!isDeepStrictEqual(dataOf(result, file), wanted)) throw notInPlace(file, "its former names");
  return { text: result, edits };
}

/** Replaces lone CRs, and the control characters of UTF-8 read as Latin-1, for the parser. Offsets are preserved. */
function forParser(text: string): string {
  return text
    .replaceAll(/\r(?!\n)/g, "\n")
    .replaceAll(/[\x80-\x9f]/g, (control) => String.fromCharCode(control.charCodeAt(0) + 0x100));
}

function parse(text: string, file: string): { root: Span | undefined; data: unknown }[] {
  try {
    const source = forParser(text);
    // As kubectl reads it: unknown tags are ignored, and `yes` and `no` are booleans.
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
 * Unlike kubectl, the parser refuses a closing bracket that is not indented below its key. Joining its line keeps all
 * offsets.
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

/** A copy in which an alias shares nothing with its anchor. */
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

/** Removes the entry of a map that stands between `start` and `end`, with its line or its comma. */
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
  // The entry follows a list item's dash, so the next key moves up to take its place.
  return { start, end: lineEnd + length(/^ */, text.slice(lineEnd)), text: "" };
}

function notInPlace(file: string, what: string): QuorateError {
  return new QuorateError(
    "FileNotReadable",
    `${file}: ${what} cannot be replaced in place, as with YAML anchors and aliases; write the values out, or change the names by hand (docs/reference/api/former-names.md)`,
  );
}
