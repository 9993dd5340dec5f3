import { isDeepStrictEqual } from "node:util";

/** Whether a parsed value is an object with named fields, and not null or a list. */
export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Parses untrusted text. Undefined if it is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The fields of a JSON object in untrusted text. Empty if it is anything else. */
export function parseFields(text = ""): Record<string, unknown> {
  const value = parseJson(text);
  return isRecord(value) ? value : {};
}

/** The smallest JSON merge patch that turns one value into the other. */
export function mergePatchOf(from: unknown, to: unknown): unknown {
  if (!isRecord(from) || !isRecord(to)) return to ?? null;
  const changed = Object.keys({ ...from, ...to }).filter((key) => !isDeepStrictEqual(from[key], to[key]));
  return Object.fromEntries(changed.map((key) => [key, mergePatchOf(from[key], to[key])]));
}

/** Like `mergePatchOf`, but also writes the unchanged fields, in case `from` is out of date. */
export function replacing(from: unknown, to: unknown): unknown {
  if (!isRecord(from) || !isRecord(to)) return to ?? null;
  return Object.fromEntries(Object.keys({ ...from, ...to }).map((key) => [key, replacing(from[key], to[key])]));
}
