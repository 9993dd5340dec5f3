/** Draws the four resource usage graphs of a host or guest. They share a time axis, and a cursor on it. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { bytes } from "../../shared/age.ts";
import type { LoadView, Point } from "../load/model.ts";
import { type Content, el } from "./parts.ts";

/** The SVG's coordinate system, which is stretched to the element's size. */
const [WIDTH, HEIGHT] = [1000, 100];
/** The maximum distance from a graph's cursor to the sample shown for it, as a fraction of the time axis. */
const NEAR = 0.012;
/** The width of the label that marks a guest's move to another host, as a fraction of the graph's width. */
const LABEL = 0.15;
const KEY_STEPS = 60;
const TIME = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const EXACT_TIME = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });

interface Graph {
  readonly title: string;
  readonly detail?: string | false;
  /** For each line of the graph, its label and the index of its value in a sample's tuple. */
  readonly lines: Readonly<Record<string, number>>;
  readonly format: (value: number) => string;
  /** Computes the maximum of the graph's y axis from the highest sample. */
  readonly top: (peak: number) => number;
}

interface Moment {
  readonly node: string;
  readonly point: Point;
}

export function Graphs(view: LoadView): Content {
  const [chosenMs, choose] = useState<number | undefined>(undefined);
  const { startMs, endMs, runs } = view;
  const moment = nearest(view, chosenMs ?? endMs);
  const onKeyDown = ({ key }: KeyboardEvent) => {
    const step = ({ ArrowLeft: -1, ArrowRight: 1 }[key] ?? 0) * ((endMs - startMs) / KEY_STEPS);
    if (step !== 0) choose(Math.max(startMs, Math.min(endMs, (chosenMs ?? endMs) + step)));
  };
  const hasMoved = runs.some(({ node }) => node !== runs[0]?.node);
  const caption =
    moment === undefined
      ? `No sample ${chosenMs === undefined ? "at present" : `at ${TIME.format(chosenMs)}`}`
      : `At ${EXACT_TIME.format(moment.point[0])}${hasMoved ? ` on ${moment.node}` : ""}`;
  const label = "Graphs. The arrow keys choose a moment.";
  return el(
    "div.graphs",
    { tabIndex: 0, role: "group", "aria-label": label, onKeyDown, onBlur: () => choose(undefined) },
    el("p.note.moment", caption),
    graphsOf(view).map((graph) => figure(view, graph, moment?.point, chosenMs, choose)),
  );
}

function graphsOf({ cpus, memoryBytes }: LoadView): Graph[] {
  const percent = (cpus ?? 1) * 10;
  const powerOfTwo = (least: number) => (peak: number) => 2 ** Math.ceil(Math.log2(Math.max(least, peak)));
  const rate = { format: (value: number) => `${bytes(value)}/s`, top: powerOfTwo(2048) };
  return [
    {
      title: "CPU",
      detail: `of ${cpus ?? 1} ${(cpus ?? 1) === 1 ? "core" : "cores"}`,
      lines: { Used: 1 },
      format: (value) => `${Number((value / percent).toFixed(value < 10 * percent ? 1 : 0))} %`,
      top: (peak) =>
        percent * ([10, 20, 50].find((top) => peak <= top * percent) ?? 100 * Math.ceil(peak / percent / 100)),
    },
    {
      title: "Memory",
      detail: memoryBytes !== undefined && `of ${bytes(memoryBytes)}`,
      lines: { Used: 2 },
      format: bytes,
      top: (peak) => (memoryBytes !== undefined && peak <= memoryBytes ? memoryBytes : powerOfTwo(2 ** 20)(peak)),
    },
    { title: "Disk", lines: { Read: 3, Written: 4 }, ...rate },
    { title: "Network", lines: { Received: 5, Sent: 6 }, ...rate },
  ];
}

function nearest({ runs, startMs, endMs }: LoadView, atMs: number): Moment | undefined {
  let best: Moment | undefined;
  let distance = NEAR * (endMs - startMs);
  for (const { node, points } of runs)
    for (const point of points)
      if (Math.abs(point[0] - atMs) <= distance) [best, distance] = [{ node, point }, Math.abs(point[0] - atMs)];
  return best;
}

function figure(
  view: LoadView,
  { title, detail, lines, format, top: topOf }: Graph,
  shown: Point | undefined,
  chosenMs: number | undefined,
  choose: (atMs: number | undefined) => void,
): VNode {
  const { startMs, endMs, runs } = view;
  const places = Object.values(lines);
  const values = runs.flatMap(({ points }) => points.flatMap((point) => places.flatMap((at) => point[at] ?? [])));
  const caption = (...keys: Content[]) => el("figcaption", el("h3", title, " ", el("span.note", detail)), ...keys);
  if (values.length === 0) return el("figure.graph.unmeasured", caption(), el("p.note", "Not measured"));
  const peak = Math.max(...values);
  const top = topOf(peak);
  const shareOf = (atMs: number) => (atMs - startMs) / (endMs - startMs);
  const mark = (kind: string, atMs: number, text?: string) =>
    el(`span.${kind}`, { style: { left: `${100 * shareOf(atMs)}%` } }, text);
  const keys = Object.entries(lines).map(([label, at], line) => {
    const value = shown?.[at] ?? undefined;
    return el(`span.key.line${line}`, label, " ", el("b", value === undefined ? "–" : format(value)));
  });
  const paths = places.map((at, line) => {
    const strokes = runs.flatMap(({ points }) => strokesOf(points, at, shareOf, top));
    const areas = strokes.map((stroke) => `M${stroke[0]?.[0]},${HEIGHT}L${stroke.join("L")}V${HEIGHT}Z`);
    // The zero-length segment `h0` makes a single sample visible as a dot.
    const outlines = strokes.map((stroke) => `M${stroke.join("L")}h0`);
    return el(`g.line${line}`, el("path.area", { d: areas.join("") }), el("path", { d: outlines.join("") }));
  });
  const point = (event: PointerEvent) => {
    const { left, width } = (event.currentTarget as HTMLElement).getBoundingClientRect();
    choose(startMs + Math.max(0, Math.min(1, (event.clientX - left) / width)) * (endMs - startMs));
  };
  // Deselect the graph's time when the mouse leaves. Ignore touch, where just lifting the finger fires pointerleave.
  const onPointerLeave = ({ pointerType }: PointerEvent) => pointerType !== "touch" && choose(undefined);
  const drawing = { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img" };
  return el(
    "figure.graph",
    caption(keys),
    el("div.scale", { "aria-hidden": true }, el("span", format(top)), el("span", format(top / 2)), el("span", "0")),
    el(
      "div.plot",
      { onPointerMove: point, onPointerDown: point, onPointerLeave },
      el("svg", { ...drawing, "aria-label": `${title}: at most ${format(peak)}` }, paths),
      movesOf(view).map(({ atMs, label }) => mark("move", atMs, label)),
      chosenMs !== undefined && mark("cursor", shown?.[0] ?? chosenMs),
    ),
    el(
      "div.times",
      { "aria-hidden": true },
      ticksOf(view).map((atMs) => mark("tick", atMs, TIME.format(atMs))),
    ),
  );
}

/** The times at which the guest changed hosts. Where labels would overlap, only the last move gets one. */
function movesOf({ runs, startMs, endMs }: LoadView): { atMs: number; label: string | undefined }[] {
  const moves = runs.flatMap(({ node, points }, i) =>
    i > 0 && node !== runs[i - 1]?.node ? { node, atMs: points[0]?.[0] ?? 0 } : [],
  );
  return moves.map(({ node, atMs }, i) => {
    const hasSpace = (moves[i + 1]?.atMs ?? Infinity) - atMs > LABEL * (endMs - startMs);
    return { atMs, label: hasSpace ? node : undefined };
  });
}

/** The SVG coordinates of one line of a graph, split into segments wherever a sample has no value. */
function strokesOf(points: readonly Point[], at: number, shareOf: (atMs: number) => number, top: number): string[][][] {
  const strokes: string[][][] = [[]];
  for (const point of points) {
    const value = point[at] ?? undefined;
    if (value === undefined) strokes.push([]);
    else strokes.at(-1)?.push([WIDTH * shareOf(point[0]), HEIGHT * (1 - value / top)].map((each) => each.toFixed(1)));
  }
  return strokes.filter((stroke) => stroke.length > 0);
}

/** The ticks of the time axis: round local times a quarter of the period apart, with room for their labels. */
function ticksOf({ startMs, endMs }: LoadView): number[] {
  const stepMs = (endMs - startMs) / 4;
  const localMs = startMs - new Date(startMs).getTimezoneOffset() * 60_000;
  const first = startMs + stepMs - (localMs % stepMs);
  return [0, 1, 2, 3].map((i) => first + i * stepMs).filter((atMs) => endMs - atMs > stepMs / 6);
}
