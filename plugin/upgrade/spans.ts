/** Computes the start and end offset of each YAML node. The parser reports no end for mappings and sequences. Pure. */
import { COLLECTION_STYLE, EVENT_ID, type Event, getScalarValue, SCALAR_STYLE } from "js-yaml";
import type { Path } from "./names.ts";

export interface Span {
  /** The YAML node's start offset, including its quote or bracket, but not its anchor or tag. */
  readonly start: number;
  readonly end: number;
  /** The value, if the YAML node is a scalar. */
  readonly value?: string;
  /** The items, if the YAML node is a sequence. */
  readonly items?: readonly Span[];
  /** The entries, if the YAML node is a mapping. */
  readonly entries?: readonly Entry[];
}

export interface Entry {
  readonly key: Span;
  readonly value: Span;
  /** The entry belongs to a YAML flow mapping, which is written in braces. */
  readonly inFlow: boolean;
}

/** For each YAML document in the text, the tree of its nodes with their offsets. */
export function spansOf(text: string, events: readonly Event[]): Span[] {
  let next = 0;
  let offset = 0;
  const after = (pattern: RegExp) => {
    pattern.lastIndex = offset;
    return offset + (pattern.exec(text)?.[0].length ?? 0);
  };
  const untilPop = (): Span[] => {
    const spans: Span[] = [];
    for (let event = events[next++]; event !== undefined && event.type !== EVENT_ID.POP; event = events[next++]) {
      const span = spanOf(event);
      offset = span.end;
      spans.push(span);
    }
    return spans;
  };
  const spanOf = (event: Exclude<Event, { type: typeof EVENT_ID.POP }>): Span => {
    if (event.type === EVENT_ID.DOCUMENT) return untilPop()[0] ?? { start: offset, end: offset };
    if (event.type === EVENT_ID.ALIAS) return { start: event.anchorStart - 1, end: event.anchorEnd };
    if (event.type === EVENT_ID.SCALAR) {
      // The YAML parser gives no offset for an empty value, so place it right after its key's colon.
      if (event.valueStart < 0) return { start: after(/[ \t]*:/y), end: after(/[ \t]*:/y) };
      const quote = Number(event.style === SCALAR_STYLE.SINGLE_QUOTED || event.style === SCALAR_STYLE.DOUBLE_QUOTED);
      return { start: event.valueStart - quote, end: event.valueEnd + quote, value: getScalarValue(text, event) };
    }
    const { start } = event;
    const inFlow = event.style === COLLECTION_STYLE.FLOW;
    const hasBrackets = inFlow && /[[{]/.test(text.charAt(start));
    offset = start + Number(hasBrackets);
    const children = untilPop();
    const end = hasBrackets ? after(/(?:[\s,]|#[^\n]*\n)*[\]}]/y) : offset;
    if (event.type === EVENT_ID.SEQUENCE) return { start, end, items: children };
    const entries = children.flatMap((value, index) =>
      index % 2 === 0 ? [] : { key: children[index - 1] as Span, value, inFlow },
    );
    return { start, end, entries };
  };
  return untilPop();
}

/** The mapping entry at `path`; undefined if it is not written there literally, as with an alias or a merge key. */
export function entryAt(root: Span | undefined, path: Path): Entry | undefined {
  const named = (span: Span | undefined, name: unknown) => span?.entries?.find(({ key }) => key.value === name);
  const holder = path
    .slice(0, -1)
    .reduce((span, step) => (typeof step === "number" ? span?.items?.[step] : named(span, step)?.value), root);
  return named(holder, path.at(-1));
}
