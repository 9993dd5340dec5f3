/** Draws a timeline as a plain SVG without scripts and fonts of its own, for a browser or a report. */
import type { Lane, Mark, Picture, Span, Tone } from "./picture.ts";
import { styleOf } from "./style.ts";

const RIGHT = 20;
const BAR = 20;
const BELOW = 12;
const LINE = 14;
const GAP = 9;
/** The approximate width of a character in pixels, at font size 11. */
const CHARACTER = 6.1;

/** The picture's horizontal layout, in pixels. */
interface Sheet {
  readonly x: (t: number) => number;
  readonly width: number;
  /** The x coordinate at which the time axis begins. */
  readonly left: number;
  readonly toneOf: Picture["toneOf"];
}

/** Some lines of SVG, and the height that they need. */
interface Block {
  readonly svg: string;
  readonly height: number;
}

export function drawSvg(given: Picture): string {
  const picture = given.hasTimes ? withTimes(given) : given;
  const sheet = sheetOf(picture);
  const top = 40;
  const labels = placed(picture.lines, sheet);
  const lanesFrom = top + linesOf(labels) * LINE + GAP;
  const groups = drawGroups(picture, lanesFrom, sheet);
  const lanesTo = lanesFrom + groups.height;
  const legend = drawLegend(picture, lanesTo + 30, sheet);
  const end = lanesTo + 30 + legend.height;
  const notes = picture.notes.map((note, line) => text(sheet.left, end + 4 + line * LINE, note, "faint"));
  const height = end + picture.notes.length * LINE + 8;
  return `${[
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${sheet.width} ${height}" width="${sheet.width}" height="${height}" font-family="system-ui, 'Segoe UI', 'Noto Sans', 'DejaVu Sans', sans-serif" font-size="11">`,
    styleOf(tonesOf(picture)),
    `<rect class="page" width="100%" height="100%"/>`,
    `<text class="title" x="10" y="22" font-size="14">${xmlText(shortened(picture.title, 150))}</text>`,
    ...ticks(picture).map((t) => tick(t, sheet.x(t), lanesFrom, lanesTo)),
    ...labels.map(({ mark, line }) => through(mark, sheet.x(mark.t), top + line * LINE, lanesTo)),
    ...labels.map(({ mark, x, line }) => text(x, top + 10 + line * LINE, mark.label, `over say-${mark.accent}`)),
    groups.svg,
    legend.svg,
    ...notes,
    "</svg>",
  ].join("\n")}\n`;
}

function withTimes(picture: Picture): Picture {
  const timed = (mark: Mark) => ({ ...mark, label: `${mark.label}, ${mark.t} s` });
  const groups = picture.groups.map((group) => ({
    ...group,
    lanes: group.lanes.map((lane) => ({ ...lane, marks: lane.marks.map(timed) })),
  }));
  return { ...picture, groups, lines: picture.lines.map(timed) };
}

function sheetOf({ width, from, to, groups, toneOf }: Picture): Sheet {
  const names = groups.flatMap(({ lanes }) => lanes.map(({ name }) => name.length));
  const left = Math.min(220, Math.max(84, 24 + Math.max(0, ...names) * (CHARACTER + 0.4)));
  const scale = (width - left - RIGHT) / Math.max(to - from, 0.001);
  const x = (t: number) => Math.round((left + (Math.min(Math.max(t, from), to) - from) * scale) * 10) / 10;
  return { x, width, left, toneOf };
}

function tonesOf({ groups, legend, toneOf }: Picture): Tone[] {
  const spans = groups.flatMap(({ lanes }) => lanes.flatMap(({ spans, below }) => [...spans, ...below]));
  return [...spans.map(({ state }) => state), ...legend].map(toneOf);
}

function drawGroups({ groups }: Picture, from: number, sheet: Sheet): Block {
  const parts: string[] = [];
  let y = from;
  for (const { heading, lanes, more } of groups) {
    parts.push(`<text class="faint" x="10" y="${y + 10}" font-style="italic">${xmlText(heading)}</text>`);
    y += LINE + 4;
    for (const lane of lanes) {
      const { svg, height } = drawLane(lane, y, sheet);
      parts.push(svg);
      y += height + GAP;
    }
    if (more === undefined) continue;
    parts.push(text(10, y + 10, more, "faint"));
    y += LINE + GAP;
  }
  return { svg: parts.join("\n"), height: y - from };
}

/** Draws the timeline row of one host or guest: its state bar, a thin second bar, and its event labels. */
function drawLane({ name, spans, below, marks }: Lane, y: number, sheet: Sheet): Block {
  const under = BAR + (below.length === 0 ? 0 : BELOW);
  const labels = placedBelow(marks, sheet);
  const bars = [
    ...spans.map((span) => bar(name, span, y, BAR, sheet)),
    ...below.map((span) => bar(name, span, y + BAR, BELOW, sheet)),
  ];
  const notes = labels.map(({ mark, x, line }) => {
    const base = y + under + 11 + line * LINE;
    const at = sheet.x(mark.t);
    const stem = `<line class="stem-${mark.accent}" x1="${at}" x2="${at}" y1="${y + BAR}" y2="${base}" stroke-width="2"/>`;
    return `${stem}${text(x, base, mark.label, `over say-${mark.accent}`, `${mark.t} s: ${mark.label}`)}`;
  });
  const title = `<text class="title" x="10" y="${y + 14}">${xmlText(name)}</text>`;
  return { svg: `<g>${title}${bars.join("")}${notes.join("")}</g>`, height: under + linesOf(labels) * LINE };
}

function bar(lane: string, { from, to, state }: Span, y: number, height: number, { x, toneOf }: Sheet): string {
  const tone = toneOf(state);
  const width = Math.max(1, Math.round((x(to) - x(from)) * 10) / 10);
  const caption = tone === "gap" ? `${state} ${Math.round((to - from) * 10) / 10} s` : state;
  const title = `<title>${xmlText(`${lane}: ${state} from ${from} s to ${to} s`)}</title>`;
  const isThin = height < BAR;
  const remaining = isThin ? CHARACTER * 0.85 : CHARACTER;
  const label = `<text class="in-${tone}" x="${x(from) + 4}" y="${y + height - (isThin ? 3 : 6)}" font-size="${isThin ? 9 : 11}">${xmlText(caption)}</text>`;
  const shown = width > caption.length * remaining + 8 ? label : "";
  return `<rect class="${tone}" x="${x(from)}" y="${y}" width="${width}" height="${height}" rx="2">${title}</rect>${shown}`;
}

interface Placed {
  readonly mark: Mark;
  readonly x: number;
  readonly line: number;
}

/** Lays out the event labels above the timeline, each on the first row where it overlaps no other. */
function placed(marks: readonly Mark[], sheet: Sheet): Placed[] {
  const ends: number[] = [];
  return marks.map((mark) => {
    const at = labelAt(mark, sheet);
    const free = ends.findIndex((end) => end <= Math.min(at, sheet.x(mark.t)));
    const line = free === -1 ? ends.length : free;
    ends[line] = at + widthOf(mark);
    return { mark, x: at, line };
  });
}

/** Lays out the event labels below a bar, the latest first, so that no label's pointer line crosses another label. */
function placedBelow(marks: readonly Mark[], sheet: Sheet): Placed[] {
  const starts: number[] = [];
  return marks
    .toReversed()
    .map((mark) => {
      const at = labelAt(mark, sheet);
      const free = starts.findIndex((start) => at + widthOf(mark) <= start);
      const line = free === -1 ? starts.length : free;
      starts[line] = Math.min(at, sheet.x(mark.t));
      return { mark, x: at, line };
    })
    .toReversed();
}

/** The x coordinate of an event's label: right of the event, or left of it if it would run off the page. */
function labelAt(mark: Mark, { x, width }: Sheet): number {
  const at = x(mark.t);
  const needed = widthOf(mark);
  return at + needed <= width ? at + 4 : Math.max(0, at - needed + 4);
}

function widthOf({ label }: Mark): number {
  return label.length * CHARACTER + 10;
}

function linesOf(labels: readonly Placed[]): number {
  return labels.reduce((most, { line }) => Math.max(most, line + 1), 0);
}

function drawLegend({ legend }: Picture, y: number, { left, width, toneOf }: Sheet): Block {
  if (legend.length === 0) return { svg: "", height: 0 };
  let x = left;
  let line = 0;
  const entries = legend.map((state) => {
    const needed = state.length * CHARACTER + 34;
    if (x + needed > width - RIGHT) {
      x = left;
      line += 1;
    }
    const at = x;
    x += needed;
    const box = `<rect class="${toneOf(state)}" x="${at}" y="${y + line * 18}" width="14" height="10"/>`;
    return `${box}${text(at + 19, y + 9 + line * 18, state, "title")}`;
  });
  return { svg: `<g>${entries.join("")}</g>`, height: (line + 1) * 18 + 5 };
}

function ticks({ from, to }: Picture): number[] {
  const length = to - from;
  const step =
    [1, 2, 5, 10, 20, 60, 120, 300, 600, 1200, 3600].find((size) => length / size <= 14) ?? Math.ceil(length / 10);
  const first = Math.ceil(from / step);
  return Array.from({ length: Math.floor(to / step) - first + 1 }, (_, index) => (first + index) * step);
}

function tick(t: number, x: number, from: number, to: number): string {
  const line = `<line class="grid" x1="${x}" x2="${x}" y1="${from}" y2="${to}"/>`;
  return `${line}<text class="faint" x="${x}" y="${to + 12}" text-anchor="middle">${t} s</text>`;
}

function through({ t, label, accent }: Mark, x: number, from: number, to: number): string {
  const title = `<title>${xmlText(`${t} s: ${label}`)}</title>`;
  return `<line class="stem-${accent}" x1="${x}" x2="${x}" y1="${from}" y2="${to}" stroke-dasharray="2 3">${title}</line>`;
}

function text(x: number, y: number, content: string, style: string, title?: string): string {
  const more = title === undefined ? "" : `<title>${xmlText(title)}</title>`;
  return `<text class="${style}" x="${x}" y="${y}">${xmlText(content)}${more}</text>`;
}

function shortened(content: string, most: number): string {
  return content.length <= most ? content : `${content.slice(0, most - 1)}…`;
}

function xmlText(content: string): string {
  return content.replace(/[&<>"]/g, (char) => `&#${char.charCodeAt(0)};`);
}
