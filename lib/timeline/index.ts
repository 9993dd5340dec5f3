/** Draws a timeline with one lane per host or guest, as SVG or terminal text. Pure: both render the same `Picture`. */
export type { Accent, Lane, Mark, Picture, Span, Tone } from "./picture.ts";
export { drawSvg } from "./svg.ts";
export { drawText } from "./text.ts";
