/** Replaces the field names of earlier releases in an object with the current ones. Pure. */
import { FORMER_NAMES, type FormerName, keepsName, placeOf } from "../../crds/index.ts";
import { isRecord } from "../../lib/json.ts";

export type Data = Record<string, unknown>;
export type Path = readonly (string | number)[];

/** The renaming or removal of one outdated field. `path` locates it in the original object, before any edit. */
export interface Edit {
  readonly path: Path;
  /** The field's new name; absent if the field is removed. */
  readonly name?: string;
  /** The field's new value; absent if the value is unchanged. */
  readonly value?: string;
}

/** The edits that replace the former field names in a manifest or List. Objects of other API groups get none. */
export function editsOf(object: unknown): Edit[] {
  if (!isRecord(object)) return [];
  if (Array.isArray(object.items)) {
    const below = (edit: Edit, index: number) => ({ ...edit, path: ["items", index, ...edit.path] });
    return object.items.flatMap((item, index) => editsOf(item).map((edit) => below(edit, index)));
  }
  if (!String(object.apiVersion).startsWith("quorate.dev/")) return [];
  return formersOf(object.kind).flatMap((former) =>
    holders(object, placeOf(former).parent, []).flatMap(([holder, path]) => fieldEdits(holder, path, former)),
  );
}

/** Returns a deep copy of the object, with its fields renamed or removed as `edits` specify. */
export function edited<T>(object: T, edits: readonly Edit[]): T {
  const copy = structuredClone(object);
  // Look up each field's parent before applying any edit, because a rename can invalidate another edit's path.
  const found = edits.map(({ path }) => path.slice(0, -1).reduce((at, step) => at[step] as Data, copy as Data));
  for (const [index, { path, name, value }] of edits.entries()) {
    const holder = found[index] ?? {};
    const was = String(path.at(-1));
    const before = holder[was];
    delete holder[was];
    if (name !== undefined) holder[name] = value ?? before;
  }
  return copy;
}

/** Renames outdated fields in the `fieldsV1` of a managedFields entry, so that its manager keeps owning them. */
export function renamedOwnership(kind: string, fields: Data): Data {
  const copy = structuredClone(fields);
  for (const former of formersOf(kind)) {
    const { parent, was } = placeOf(former);
    const step = (found: Data[], name: string) =>
      found.flatMap((at) => (name === "[]" ? Object.values(at) : [at[`f:${name}`]])).filter(isRecord);
    for (const holder of parent.reduce(step, [copy])) {
      const owned = holder[`f:${was}`];
      delete holder[`f:${was}`];
      if (owned !== undefined && former.now !== undefined) holder[`f:${former.now}`] = owned;
    }
  }
  return copy;
}

function formersOf(kind: unknown): readonly FormerName[] {
  return Object.entries(FORMER_NAMES).find(([name]) => name === kind)?.[1] ?? [];
}

function holders(at: unknown, [step, ...rest]: readonly string[], path: Path): [Data, Path][] {
  if (step === undefined) return isRecord(at) ? [[at, path]] : [];
  if (step !== "[]") return isRecord(at) ? holders(at[step], rest, [...path, step]) : [];
  return Array.isArray(at) ? at.flatMap((entry, index) => holders(entry, rest, [...path, index])) : [];
}

function fieldEdits(holder: Data, parent: Path, former: FormerName): Edit[] {
  const { was } = placeOf(former);
  const { now, values, unit } = former;
  const [path, before] = [[...parent, was], holder[was]];
  if (before === undefined || (keepsName(former) && typeof before !== "boolean")) return [];
  if (now === undefined || before === null) return [{ path }];
  // If a field is set under both its old and its new name, the old one wins: the new one may be just a default.
  const overridden = now !== was && now in holder ? [{ path: [...parent, now] }] : [];
  // Convert the value if the field's type changed too: a boolean to an enum, or a number to a string with a unit.
  const value =
    typeof before === "boolean" ? values?.[Number(before)] : unit && typeof before === "number" && `${before}${unit}`;
  return [...overridden, { path, name: now, ...(value ? { value } : {}) }];
}
