import type { Style } from "./palette.ts";
import { stringWidth } from "./string-width.cjs";

/** A table cell. Its colour is separate from its text, so that ANSI escape codes do not count towards its width. */
export type Cell = string | { readonly text: string; readonly paint: (text: string) => string };

const GAP = 3;

/**
 * Renders a borderless table, like kubectl's. Empty cells show `-`, and the last column is cut to fit the terminal.
 * @param all the headings; one that begins with `+` is shown only with `-o wide`
 */
export function table(all: readonly string[], rows: readonly (readonly Cell[])[], style: Style): string {
  const isShown = (_: unknown, column: number) => style.wide === true || !all[column]?.startsWith("+");
  const headings = all.filter(isShown).map((heading) => heading.replace(/^\+/, ""));
  const fitted = fit(
    headings,
    rows.map((row) => row.filter(isShown)),
    style.width,
  );
  const lines = [
    headings.map((heading) => style.colours.dim(heading)),
    ...fitted.map((row) => row.map((cell) => (typeof cell === "string" ? cell : cell.paint(cell.text)))),
  ];
  const widths = headings.map((_, column) => Math.max(1, ...lines.map((line) => widthOf(line[column] ?? ""))));
  const padded = (text: string, column: number) =>
    text + " ".repeat(Math.max(0, (widths[column] ?? 0) - widthOf(text)) + GAP);
  return lines.map((line) => line.map(padded).join("").trimEnd()).join("\n");
}

/** The display width of a text, with a fast path for plain ASCII because string-width is slow. */
function widthOf(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : stringWidth(text);
}

function fit(headings: readonly string[], rows: readonly (readonly Cell[])[], width: number | undefined): Cell[][] {
  const filled = rows.map((row) => row.map((cell) => (textOf(cell) === "" ? "-" : oneLine(cell))));
  if (width === undefined) return filled;
  const last = headings.length - 1;
  const before = headings.slice(0, last).map((heading, column) => {
    return Math.max(heading.length, ...filled.map((row) => textOf(row[column] ?? "").length)) + GAP;
  });
  const space = Math.max(
    width - before.reduce((sum, column) => sum + column, 0),
    headings[last]?.length ?? 0,
    MINIMUM_LAST,
  );
  return filled.map((row) => row.map((cell, column) => (column === last ? cut(cell, space) : cell)));
}

const MINIMUM_LAST = 10;

function textOf(cell: Cell): string {
  return typeof cell === "string" ? cell : cell.text;
}

function oneLine(cell: Cell): Cell {
  const flat = (text: string) => text.replaceAll(/\s*\n\s*/g, " ");
  return typeof cell === "string" ? flat(cell) : { ...cell, text: flat(cell.text) };
}

function cut(cell: Cell, space: number): Cell {
  const shorten = (text: string) => (text.length <= space ? text : `${text.slice(0, space - 1)}…`);
  return typeof cell === "string" ? shorten(cell) : { ...cell, text: shorten(cell.text) };
}

/** A section of a report under its title, or nothing if it is empty. */
export function titled(title: string, body: string, { colours }: Style): string {
  return body === "" ? "" : `${colours.strong(title.toUpperCase())}\n${body}`;
}
