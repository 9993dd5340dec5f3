/** The data model of a timeline. All times are seconds from an arbitrary origin. */

export interface Span {
  readonly from: number;
  readonly to: number;
  /** The state of a host or guest during one segment of its timeline bar. It is printed in the bar if it fits. */
  readonly state: string;
}

/** The colour category of an event marker on the timeline. */
export type Accent = "plain" | "good" | "moved" | "bad";

export interface Mark {
  readonly t: number;
  readonly label: string;
  readonly accent: Accent;
}

export interface Lane {
  readonly name: string;
  /** The segments of the main bar in a host's or guest's timeline row, one for each state. */
  readonly spans: readonly Span[];
  /** The segments of a second, thin bar, drawn below the main bar of a timeline row. */
  readonly below: readonly Span[];
  readonly marks: readonly Mark[];
}

/** The colour category of a state. `place0` to `place7` have no meaning, and only distinguish hosts. */
export type Tone =
  | "good"
  | "begins"
  | "ends"
  | "calm"
  | "idle"
  | "waits"
  | "moves"
  | "lost"
  | "dead"
  | "stands"
  | "gap"
  | `place${number}`;

export interface Picture {
  readonly title: string;
  /** The width of the SVG in pixels. */
  readonly width: number;
  readonly from: number;
  readonly to: number;
  /** Whether the label of each event on the timeline is followed by its time. */
  readonly hasTimes: boolean;
  /** Events that are drawn as vertical lines across the whole timeline, with their labels above. */
  readonly lines: readonly Mark[];
  readonly groups: readonly { readonly heading: string; readonly lanes: readonly Lane[]; readonly more?: string }[];
  readonly toneOf: (state: string) => Tone;
  /** The states to list in the colour legend below the lanes. */
  readonly legend: readonly string[];
  /** Footnotes at the bottom of the picture. */
  readonly notes: readonly string[];
}
