import type { Field, Values } from "../forms/model.ts";

/** The form fields that are visible, given the values of other fields. The plugin ignores hidden fields' values. */
export function shownFields(fields: readonly Field[], values: Values): Field[] {
  const shown: Field[] = [];
  const holds = ([name, wanted]: [string, string | true]) =>
    shown.some((field) => field.name === name) &&
    (wanted === true ? Boolean(values[name]) : (values[name] ?? "") === wanted);
  for (const field of fields) if (Object.entries(field.when ?? {}).every(holds)) shown.push(field);
  return shown;
}
