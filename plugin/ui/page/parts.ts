/** The web UI's basic components. They create text nodes and never set HTML, so object data cannot inject markup. */
import { type ComponentChildren, h, isValidElement, type VNode } from "preact";
import { useState } from "preact/hooks";
import { ageOf } from "../../shared/age.ts";
import type { Badge, Facts, Meter } from "../model.ts";
import { nowMs, useRedraw } from "./link.ts";

export type Content = ComponentChildren;

/** Creates a Preact element from a tag with CSS classes: `el("a.quiet", { href }, "text")`. Attributes are optional. */
export function el(selector: string, first?: Content | Record<string, unknown>, ...rest: Content[]): VNode {
  const [tag = "div", ...classes] = selector.split(".");
  const hasAttributes = typeof first === "object" && first !== null && !Array.isArray(first) && !isValidElement(first);
  const attributes = { class: classes.join(" ") || undefined, ...(hasAttributes ? first : {}) };
  return h(tag, attributes, ...(hasAttributes ? rest : [first as Content, ...rest])) as VNode;
}

export function link(path: string | undefined, text: string): Content {
  return path === undefined ? text : el("a", { href: `#/${path}` }, text);
}

export const guestLink = (name: string): Content => link(`guests/${name}`, name);
export const hostLink = (name: string | undefined): Content => name && link(`hosts/${name}`, name);

export function badge({ text, tone }: Badge): VNode {
  return el(`span.badge.${tone}`, text);
}

export function card(title: Content, ...body: Content[]): VNode {
  return el("section.card", el("h2", title), ...body);
}

export function note(text: Content): VNode {
  return el("p.note", text);
}

/** Renders YAML for a `<pre>` element. A wrapped line continues with a hanging indent, two columns past its key. */
export function yamlLines(yaml: string): Content {
  return yaml.split("\n").map((line, index) => {
    const style = { "--hang": `${Math.min(line.search(/[^ -]|$/), 16) + 2}ch` };
    return [index > 0 && "\n", line && el("span", { style }, line)];
  });
}

export function heading(title: string, beside?: Content, actions?: Content): VNode {
  return el("header.heading", el("div.title", el("h1", title), beside), actions);
}

export function facts(pairs: Facts): VNode {
  return el(
    "dl.facts",
    pairs.map(([label, value]) => [el("dt", label), el("dd", value)]),
  );
}

export function meter(label: string, { share, text }: Meter): VNode {
  const tone = share !== undefined && share >= 0.9 ? "bad" : share !== undefined && share >= 0.75 ? "warn" : "busy";
  return el("div.meter", el("span.label", label), el("span.value", text), bar(share ?? 0, tone));
}

export function bar(share: number | undefined, tone = "busy"): VNode {
  const fill = share === undefined ? el("span.unknown") : el("span", { style: { width: `${share * 100}%` } });
  return el(`span.bar.${tone}`, { "aria-hidden": true }, fill);
}

export function age(time: string | undefined): Content {
  return time && h(Age, { time });
}

function Age({ time }: { time: string }): VNode {
  useRedraw("second");
  return el("time", { dateTime: time, title: time }, `${ageOf(time, nowMs()) ?? "?"} ago`);
}

export function command(text: string): Content {
  // Wrap each word of the command in a span, or the browser could break the line after a flag's hyphen.
  const words = text.split(" ").map((word, index) => [index > 0 && " ", el("span", word)]);
  return el("div.command", el("code", words), copyButton(text, "Copy the command"));
}

export function copyButton(text: string, label: string): Content {
  return h(CopyButton, { text, label });
}

function CopyButton({ text, label }: { text: string; label: string }): VNode {
  const [copied, setCopied] = useState("");
  const onClick = () =>
    navigator.clipboard.writeText(text).then(
      () => setCopied(text),
      () => setCopied(""),
    );
  return el("button.quiet", { type: "button", onClick, "aria-label": label }, copied === text ? "Copied" : "Copy");
}

interface TableProps<T> {
  readonly headings: readonly string[];
  readonly items: readonly T[];
  readonly cells: (item: T) => readonly Content[];
  /** How many rows of the table are shown until the user asks for all. */
  readonly limit: number;
}

/** Renders a table. On a narrow screen, each row becomes a block with labels. */
export function table<T>(
  headings: readonly string[],
  items: readonly T[],
  cells: TableProps<T>["cells"],
  limit = 100,
): Content {
  return h(Table<T>, { headings, items, cells, limit });
}

function Table<T>({ headings, items, cells, limit }: TableProps<T>): Content {
  const [showsAll, setShowsAll] = useState(false);
  const rows = (showsAll ? items : items.slice(0, limit)).map((item) =>
    el(
      "tr",
      cells(item).map((cell, column) => el("td", { "data-label": headings[column] }, cell || undefined)),
    ),
  );
  const head = el(
    "tr",
    headings.map((text) => el("th", { scope: "col" }, text)),
  );
  return [
    el("table.rows", el("thead", head), el("tbody", rows)),
    rows.length < items.length && el("button.more", { onClick: () => setShowsAll(true) }, `Show all ${items.length}`),
  ];
}
