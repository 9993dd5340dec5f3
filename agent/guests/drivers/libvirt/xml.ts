/** XML as a tree that can be changed and written again. Pure. */
import { XMLParser, XMLValidator } from "fast-xml-parser";
import { invalid } from "../names.ts";

type Attributes = Record<string, string | number | undefined>;
type Parsed = Record<string, unknown>;

export class Tag {
  readonly name: string;
  readonly attributes: Attributes;
  content: (Tag | string)[];

  constructor(name: string, attributes: Attributes = {}, ...content: (Tag | string)[]) {
    this.name = name;
    this.attributes = attributes;
    this.content = content;
  }

  get text(): string {
    return this.content.filter((each) => typeof each === "string").join("");
  }

  /** The child elements with these names, or all of them if no name is given. */
  all(...names: readonly string[]): Tag[] {
    const tags = this.content.filter((each) => each instanceof Tag);
    return names.length === 0 ? tags : tags.filter(({ name }) => names.includes(name));
  }

  one(name: string): Tag | undefined {
    return this.all(name)[0];
  }

  ensure(name: string, attributes: Attributes = {}): Tag {
    return this.one(name) ?? this.add(name, attributes);
  }

  add(name: string, attributes: Attributes = {}, ...content: (Tag | string)[]): Tag {
    const child = new Tag(name, attributes, ...content);
    this.content.push(child);
    return child;
  }

  /** Replaces all child elements called `name` with one new element, and returns it. */
  set(name: string, attributes: Attributes = {}, ...content: (Tag | string)[]): Tag {
    this.remove(this.all(name));
    return this.add(name, attributes, ...content);
  }

  remove(children: readonly Tag[]): void {
    this.content = this.content.filter((each) => typeof each === "string" || !children.includes(each));
  }

  toString(): string {
    const attributes = Object.entries(this.attributes).map(([name, value]) =>
      value === undefined ? "" : ` ${name}="${escaped(String(value))}"`,
    );
    const content = this.content.map((each) => (typeof each === "string" ? escaped(each) : String(each)));
    return `<${this.name}${attributes.join("")}>${content.join("")}</${this.name}>`;
  }
}

/** Parses a libvirt domain's XML. @param file its name in error messages. @throws QuorateError InvalidDefinition */
export function parseDomain(file: string, text: string): Tag {
  const refusal = (problem: string) => invalid(`${file}${problem}; check it with virt-xml-validate`);
  if (text.includes("<!DOCTYPE")) throw refusal(" has a DOCTYPE");
  const verdict = XMLValidator.validate(text.trimStart());
  if (verdict !== true) throw refusal(`:${verdict.err.line}: not XML: ${verdict.err.msg.slice(0, 200)}`);
  const parser = new XMLParser({
    preserveOrder: true,
    ignoreDeclaration: true,
    ignorePiTags: true,
    htmlEntities: true,
    ignoreAttributes: false,
    attributeNamePrefix: "",
    parseTagValue: false,
  });
  const [domain, second] = (parser.parse(text) as Parsed[]).map(treeOf).filter((each) => each instanceof Tag);
  if (domain?.name !== "domain" || second !== undefined) throw refusal(" is not one <domain>");
  return domain;
}

function treeOf({ ":@": attributes, ...parsed }: Parsed): Tag | string {
  const [[name, content] = ["#text", ""]] = Object.entries(parsed);
  if (name === "#text") return String(content);
  return new Tag(name, attributes as Attributes | undefined, ...(content as Parsed[]).map(treeOf));
}

function escaped(text: string): string {
  return text.replaceAll(/[&<>"\n\t]/g, (sign) => `&#${sign.charCodeAt(0)};`);
}
