import { usageError } from "../../shared/failures.ts";
import { shownFields } from "../page/shown.ts";
import type { Field, Values } from "./model.ts";

const MAX_LINE_LENGTH = 2048;
const MAX_TEXT_LENGTH = 256 << 10;
const MAX_ROWS = 64;

/** The values of a form, checked against its fields. An empty or hidden field has no value. */
export class Input {
  readonly #texts = new Map<string, string>();
  readonly #rows = new Map<string, Input[]>();

  /** Validates the browser's untrusted values against the form's fields. @throws QuorateError Usage */
  constructor(fields: readonly Field[], given: unknown) {
    if (typeof given !== "object" || given === null) throw usageError("the form has sent no values; open it again");
    const values = given as Values;
    for (const field of shownFields(fields, values)) {
      const value: unknown = values[field.name];
      if (field.table !== undefined) this.#rows.set(field.name, rowsOf(field, value ?? []));
      else if (field.kind !== "heading") this.#texts.set(field.name, textOf(field, value ?? ""));
    }
  }

  text(name: string): string | undefined {
    return this.#texts.get(name) || undefined;
  }

  /** The text of a form field, or "" if it is empty or hidden. */
  given(name: string): string {
    return this.#texts.get(name) ?? "";
  }

  count(name: string): number | undefined {
    return this.text(name) === undefined ? undefined : Number(this.text(name));
  }

  isOn(name: string): boolean {
    return this.text(name) === "on";
  }

  rows(name: string): readonly Input[] {
    return this.#rows.get(name) ?? [];
  }
}

function rowsOf({ label, table }: Field, value: unknown): Input[] {
  if (!Array.isArray(value) || value.length > MAX_ROWS) throw usageError(`"${label}" takes at most ${MAX_ROWS} rows`);
  return value.map((row) => new Input(table?.columns ?? [], row));
}

function textOf({ kind, label, required, choices = [] }: Field, value: unknown): string {
  const most = kind === "lines" ? MAX_TEXT_LENGTH : MAX_LINE_LENGTH;
  if (typeof value !== "string" || value.length > most) throw usageError(`"${label}" takes at most ${most} characters`);
  const text = kind === "lines" && value.trim() !== "" ? value : value.trim();
  if (text === "" && required) throw usageError(`"${label}" is missing`);
  if (kind === "number" && !/^\d{0,9}$/.test(text)) throw usageError(`"${label}" must be a whole number`);
  if (kind === "choice" && !choices.some((choice) => choice.value === text))
    throw usageError(`"${label}" must be one of its choices`);
  return text;
}
