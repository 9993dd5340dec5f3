/** Draws a timeline for a terminal: the bars, and below them what happened in order. */
import type { Lane, Mark, Picture, Span, Tone } from "./picture.ts";

export interface TextStyle {
  /** Columns of the terminal. */
  readonly width: number;
  readonly paintBar: (tone: Tone, text: string) => string;
  readonly paintMark: (mark: Mark, text: string) => string;
  readonly faint: (text: string) => string;
}

const LEAST_COLUMNS = 40;
/** The minimum number of columns between two ticks of the time axis. */
const TICK_COLUMNS = 9;

export function drawText(picture: Picture, style: TextStyle): string {
  const lanes = picture.groups.flatMap((group) => group.lanes);
  const left = Math.max(0, ...lanes.map(({ name }) => name.length)) + 2;
  const columns = Math.max(LEAST_COLUMNS, style.width - left);
  const column = (t: number) => {
    const at =
      ((Math.min(Math.max(t, picture.from), picture.to) - picture.from) / (picture.to - picture.from)) * columns;
    return Math.round(at);
  };
  const indent = " ".repeat(left);
  const rows = lanes.flatMap((lane) => [
    `${lane.name.padEnd(left)}${barsOf(lane.spans, column, picture, style)}`,
    ...(lane.below.length === 0 ? [] : [`${indent}${barsOf(lane.below, column, picture, style)}`]),
  ]);
  const more = picture.groups.flatMap((group) => group.more ?? []);
  return [
    picture.title,
    "",
    `${indent}${style.faint(scale(picture, columns, column))}`,
    ...[...rows, ...more].map((row) => row.trimEnd()),
    "",
    ...momentsOf(picture, lanes).map((mark) => `${seconds(mark.t).padStart(9)}  ${style.paintMark(mark, mark.label)}`),
    "",
    ...picture.notes.map(style.faint),
    "",
  ].join("\n");
}

function barsOf(spans: readonly Span[], column: (t: number) => number, { toneOf }: Picture, style: TextStyle): string {
  let text = "";
  let at = 0;
  for (const { from, to, state } of spans) {
    const [start, end] = [column(from), column(to)];
    if (end <= start) continue;
    text += " ".repeat(Math.max(0, start - at)) + style.paintBar(toneOf(state), segment(state, end - start));
    at = end;
  }
  return text;
}

/** Draws one segment of a bar, omitting its label if that does not fit. */
function segment(state: string, width: number): string {
  const label = state.length + 2 <= width ? ` ${state} ` : "";
  return `├${label}`.slice(0, width).padEnd(width, "─");
}

function scale({ from, to }: Picture, columns: number, column: (t: number) => number): string {
  const most = Math.max(1, Math.floor(columns / TICK_COLUMNS));
  const step = [1, 2, 5, 10, 20, 60, 120, 300, 600, 1200, 3600].find((size) => (to - from) / size <= most) ?? to - from;
  let text = "";
  for (let t = Math.ceil(from / step) * step; t <= to; t += step) {
    const label = `${t} s`;
    if (column(t) + label.length <= columns) text = `${text.padEnd(column(t))}${label}`;
  }
  return text;
}

/** All events of the timeline in chronological order. A host's or guest's events are prefixed with its name. */
function momentsOf({ lines }: Picture, lanes: readonly Lane[]): Mark[] {
  const ofLanes = lanes.flatMap(({ name, marks }) =>
    marks.map((mark) => ({ ...mark, label: `${name} ${mark.label}` })),
  );
  return [...lines, ...ofLanes].sort((a, b) => a.t - b.t);
}

function seconds(t: number): string {
  return `${t.toFixed(1)} s`;
}
