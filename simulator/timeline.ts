/** Draws a simulation as SVG: one lane per node and guest, coloured by state, with the injected operations. */
import { drawSvg, type Lane, type Tone } from "../lib/timeline/index.ts";
import type { SimEvent } from "./recorder.ts";
import { DOWN, FROZEN, guestLanes, inputMarks, nodeLanes, OFF } from "./timeline-lanes.ts";

const WIDTH = 1200;
/** The maximum number of guests to draw. Those with the most events are chosen. */
const MOST_GUESTS = 40;

const TONES: Readonly<Record<string, Tone>> = {
  Online: "good",
  Started: "good",
  Maintenance: "calm",
  Freeze: "calm",
  Unknown: "idle",
  Gone: "idle",
  Stopped: "idle",
  Fence: "lost",
  Recovery: "waits",
  Migrate: "moves",
  Relocate: "moves",
  RequestStart: "begins",
  RequestStartBalance: "begins",
  RequestStop: "ends",
  Error: "lost",
  [OFF]: "dead",
  [FROZEN]: "stands",
  [DOWN]: "gap",
};
const HOW_TO_READ =
  "thick bar: state of node or service; thin bar: where the guest runs, or what its host does; dotted line: what was done to the world";

/** Renders the events of one simulation, given in chronological order, as an SVG document. */
export function timeline(title: string, events: readonly SimEvent[]): string {
  const last = events.reduce((latest, event) => Math.max(latest, event.t), 1);
  const end = shownUntil(events, last);
  const nodes = nodeLanes(events, end);
  const guests = guestLanes(events, end);
  const drawn = mostToSee(guests);
  const more = guests.length - drawn.length;
  const places = nodes.map(({ name }) => name);
  const states = new Set(
    [...nodes, ...drawn].flatMap(({ spans, below }) => [...spans, ...below].map(({ state }) => state)),
  );
  return drawSvg({
    title,
    width: WIDTH,
    from: 0,
    to: end,
    hasTimes: false,
    lines: inputMarks(events),
    groups: [
      { heading: "nodes", lanes: nodes },
      { heading: "guests", lanes: drawn, ...(more === 0 ? {} : { more: `and ${more} more guests` }) },
    ],
    toneOf: (state) => TONES[state] ?? `place${Math.max(0, places.indexOf(state))}`,
    legend: [...states].filter((state) => TONES[state] !== undefined),
    notes: [HOW_TO_READ, ...(end < last ? [`Nothing more happens until the end at ${last} s.`] : [])],
  });
}

/** The end of the time axis: shortly after the last event, omitting the idle remainder. */
function shownUntil(events: readonly SimEvent[], last: number): number {
  const quiet = events.reduce((latest, event) => (event.class === "final" ? latest : Math.max(latest, event.t)), 1);
  return Math.min(last, Math.ceil(quiet * 1.12 + 5));
}

function mostToSee(lanes: readonly Lane[]): readonly Lane[] {
  if (lanes.length <= MOST_GUESTS) return lanes;
  const shown = new Set([...lanes].sort((a, b) => b.marks.length - a.marks.length).slice(0, MOST_GUESTS));
  return lanes.filter((lane) => shown.has(lane));
}
