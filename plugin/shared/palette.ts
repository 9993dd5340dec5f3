import pc from "picocolors";

/** Text styles by meaning. With colour turned off, each returns its text unchanged. */
export interface Palette {
  good(text: string): string;
  warn(text: string): string;
  bad(text: string): string;
  dim(text: string): string;
  strong(text: string): string;
}

export interface Style {
  readonly colours: Palette;
  /** The terminal's width in columns; absent means unlimited. */
  readonly width?: number | undefined;
  /** Show the extra columns of `-o wide`. */
  readonly wide?: boolean;
}

export function palette(colour: boolean): Palette {
  const { green, yellow, red, dim, bold } = pc.createColors(colour);
  return { good: green, warn: yellow, bad: red, dim, strong: bold };
}

/** Whether to use colour: only on a capable terminal, and unless NO_COLOR (https://no-color.org) is set. */
export function wantsColour(stream: { isTTY?: boolean }, environment: NodeJS.ProcessEnv): boolean {
  return stream.isTTY === true && (environment.NO_COLOR ?? "") === "" && environment.TERM !== "dumb";
}

const GOOD = new Set(["True", "Online", "Running", "Started", "Active", "Armed", "Idle", "Succeeded"]);
const BAD = new Set(["False", "Fence", "Unknown", "Gone", "Failed", "Error", "Lost", "Recovery"]);

/** The colour for a node's, guest's or job's state: good, bad, or otherwise a warning. */
export function paintOfState(state: string, colours: Palette): (text: string) => string {
  if (GOOD.has(state)) return colours.good;
  return BAD.has(state) ? colours.bad : colours.warn;
}
