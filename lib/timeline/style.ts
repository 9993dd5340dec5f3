/** The SVG's light and dark colours, selected by `prefers-color-scheme` even when it is embedded in a page. */
import type { Accent, Tone } from "./picture.ts";

/** The colours of a bar and its text, in the light and the dark scheme. */
type Colours = readonly [bar: string, text: string, darkBar: string, darkText: string];

const TONES: Readonly<Record<Exclude<Tone, `place${number}`>, Colours>> = {
  good: ["#8fcf95", "#0f3315", "#2b6a37", "#e2f5e5"],
  begins: ["#cfe9d1", "#1d3a20", "#24472b", "#cfe9d1"],
  ends: ["#efe3c2", "#4a3d14", "#544a2a", "#f4ead0"],
  calm: ["#a8c9ea", "#102f4d", "#2d5277", "#e3eefa"],
  idle: ["#dfe3e8", "#30363d", "#353c45", "#d5dae0"],
  waits: ["#f6c66c", "#4a3000", "#80570f", "#fff0d0"],
  moves: ["#c5b3e8", "#2c1a55", "#54418a", "#eee7fb"],
  lost: ["#d9534f", "#ffffff", "#b53d39", "#ffffff"],
  dead: ["#434a54", "#ffffff", "#2a3038", "#c9d1d9"],
  stands: ["#7b1fa2", "#ffffff", "#8e3fb0", "#ffffff"],
  gap: ["#ffffff", "#b3261e", "#0d1117", "#ff8f87"],
};

/** One colour per host, for the thin bar that shows where a guest runs. Pale, so that its state bar stands out. */
const PLACES: readonly Colours[] = [
  ["#b3cde3", "#222222", "#31506a", "#e6edf3"],
  ["#fddaec", "#222222", "#6b3a55", "#e6edf3"],
  ["#e5d8bd", "#222222", "#5d5133", "#e6edf3"],
  ["#ccebc5", "#222222", "#3a5f33", "#e6edf3"],
  ["#fed9a6", "#222222", "#71501f", "#e6edf3"],
  ["#decbe4", "#222222", "#5a4363", "#e6edf3"],
  ["#d9d9d9", "#222222", "#4a4a4a", "#e6edf3"],
  ["#ffffcc", "#222222", "#5f5f2a", "#e6edf3"],
];

const ACCENTS: Readonly<Record<Accent, readonly [light: string, dark: string]>> = {
  plain: ["#24292f", "#e6edf3"],
  good: ["#1a6b2d", "#6fd585"],
  moved: ["#5a35a8", "#c3a8ff"],
  bad: ["#c1241b", "#ff8178"],
};

const SURFACES: readonly (readonly [selector: string, property: string, light: string, dark: string])[] = [
  [".page", "fill", "#ffffff", "#0d1117"],
  [".title", "fill", "#1f2328", "#f0f6fc"],
  [".faint", "fill", "#5f6873", "#9aa4af"],
  [".grid", "stroke", "#e4e7eb", "#262d36"],
  // An outline in the background colour keeps text readable where a line crosses it.
  [".over", "stroke", "#ffffff", "#0d1117"],
  [".gap", "stroke", "#c1241b", "#ff8178"],
];

/** The SVG's `<style>` element, with rules for the given colour categories. */
export function styleOf(tones: Iterable<Tone>): string {
  const bars = [...new Set(tones)].map((tone) => [tone, coloursOf(tone)] as const);
  const rules = (isDark: boolean) => [
    ...SURFACES.map(([selector, property, light, dark]) => `${selector}{${property}:${isDark ? dark : light}}`),
    ...bars.map(([tone, [bar, text, darkBar, darkText]]) =>
      isDark
        ? `.${tone}{fill:${darkBar}}.in-${tone}{fill:${darkText}}`
        : `.${tone}{fill:${bar}}.in-${tone}{fill:${text}}`,
    ),
    ...Object.entries(ACCENTS).map(([accent, [light, dark]]) => {
      const colour = isDark ? dark : light;
      return `.say-${accent}{fill:${colour}}.stem-${accent}{stroke:${colour}}`;
    }),
  ];
  const fixed = [".over{stroke-width:3;paint-order:stroke}", ".gap{stroke-dasharray:3 2}"];
  return `<style>${[...fixed, ...rules(false)].join("")}@media(prefers-color-scheme:dark){${rules(true).join("")}}</style>`;
}

function coloursOf(tone: Tone): Colours {
  const place = /^place(\d+)$/.exec(tone)?.[1];
  const colours = place === undefined ? TONES[tone as keyof typeof TONES] : PLACES[Number(place) % PLACES.length];
  return colours ?? TONES.idle;
}
