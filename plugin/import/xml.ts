/** Parses XML. Elements record their line and whether they were read, so imports can warn of unread ones. Pure. */
import { XMLParser, XMLValidator } from "fast-xml-parser";
import { classify, QuorateError } from "../../lib/errors.ts";
import type { SourceLocation } from "./manifests.ts";

type Parsed = Record<string | symbol, unknown>;

export class Element {
  /** The element's name. Namespace prefixes are stripped from it, and from attribute names. */
  readonly name: string;
  readonly place: SourceLocation;
  readonly text: string;
  readonly attributes: Readonly<Record<string, string | undefined>>;
  readonly #children: readonly Element[];
  #isRead = false;

  constructor(parsed: Parsed, placeOf: (index: number) => SourceLocation) {
    this.name = Object.keys(parsed).find((key) => key !== ":@") ?? "";
    const { startIndex = 0 } = (parsed[XMLParser.getMetaDataSymbol() as symbol] ?? {}) as { startIndex?: number };
    this.place = placeOf(startIndex);
    this.attributes = (parsed[":@"] ?? {}) as Record<string, string>;
    const content = parsed[this.name] as Parsed[];
    this.text = content
      .map((child) => child["#text"] ?? "")
      .join("")
      .trim();
    this.#children = content.filter((child) => !("#text" in child)).map((child) => new Element(child, placeOf));
  }

  /** Returns the child elements with these names. They then count as imported, and cause no warning. */
  all(...names: readonly string[]): Element[] {
    const found = this.#children.filter(({ name }) => names.includes(name));
    for (const child of found) child.#isRead = true;
    return found;
  }

  one(name: string): Element | undefined {
    return this.all(name)[0];
  }

  /** The attributes of the first child with this name; empty if there is none. */
  of(name: string): Element["attributes"] {
    return this.one(name)?.attributes ?? {};
  }

  unread(): Element[] {
    return this.#children.filter((child) => !child.#isRead);
  }
}

/** Parses an XML document whose root element must be named `root`. @throws QuorateError InvalidFile */
export function parseXml(file: string, text: string, root: string, remedy: string): Element {
  const refusal = (line: number, problem: string) =>
    new QuorateError("InvalidFile", `${file}:${line}: ${problem}; ${remedy}`);
  // A DOCTYPE could define entities that read other files or expand without bound.
  if (text.includes("<!DOCTYPE")) throw refusal(1, "a document with a DOCTYPE is not read");
  const ends = [...text.matchAll(/\n/g)].map(({ index }) => index);
  // Elements are visited in document order, so the line counter only moves forward.
  let line = 0;
  const placeOf = (index: number) => {
    while ((ends[line] ?? Infinity) < index) line++;
    return { file, line: line + 1 };
  };
  const declared = text.replace(/^\s+(?=<\?xml)/, "");
  const verdict = XMLValidator.validate(declared);
  if (verdict !== true) throw refusal(verdict.err.line, `not XML: ${verdict.err.msg.slice(0, 200)}`);
  const parser = new XMLParser({
    preserveOrder: true,
    captureMetaData: true,
    removeNSPrefix: true,
    ignoreDeclaration: true,
    ignorePiTags: true,
    ignoreAttributes: false,
    attributeNamePrefix: "",
    parseTagValue: false,
    htmlEntities: true,
  });
  let outer: Element[];
  try {
    outer = (parser.parse(text) as Parsed[])
      .filter((each) => !("#text" in each))
      .map((each) => new Element(each, placeOf));
  } catch (error) {
    throw refusal(1, `not XML that can be read: ${classify(error).message.slice(0, 200)}`);
  }
  const [element, second] = outer;
  if (element?.name !== root || second !== undefined)
    throw refusal((second ?? element)?.place.line ?? 1, `not one <${root}>`);
  return element;
}
