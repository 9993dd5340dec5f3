/**
 * Server-side apply for the simulated API server: tracks which manager owns each field, and merges applied objects.
 * Inputs are never mutated, and a result shares their unchanged parts.
 */

import { isRecord } from "../../lib/json.ts";

/** A set of owned fields: `true` for a whole value, or else its owned subfields. List map items are named `[keys]`. */
export type Fields = true | { readonly [field: string]: Fields };

/** The merge keys of the list in a field. Undefined for an atomic list. */
export type ListKeys = (field: string) => readonly string[] | undefined;

export interface Owner {
  readonly manager: string;
  fields: Fields;
}

type Values = Record<string, unknown>;

/**
 * All fields that are set in `value`.
 * @param withoutEmpty do not count empty objects as fields, because the real client omits them from a status
 */
export function fieldsOf(value: unknown, listKeys: ListKeys, withoutEmpty = false, field = ""): Fields {
  const keys = Array.isArray(value) ? listKeys(field) : undefined;
  if (keys !== undefined)
    return Object.fromEntries(
      (value as Values[]).map((item) => [elementName(item, keys), fieldsOf(item, listKeys, withoutEmpty)]),
    );
  if (typeof value !== "object" || value === null || Array.isArray(value)) return true;
  const fields: Record<string, Fields> = {};
  let isEmpty = true;
  for (const name in value) {
    const below = (value as Values)[name];
    if (below === undefined) continue;
    fields[name] = fieldsOf(below, listKeys, withoutEmpty, name);
    isEmpty = false;
  }
  return isEmpty && field !== "" && !withoutEmpty ? true : fields;
}

/**
 * Merges one field manager's server-side apply (`applied`) into the stored value (`before`).
 * @param wanted the fields of `applied`, which the manager owns from now on
 * @param mine the manager's previous fields. Any that `applied` omits are removed, unless `others` own them too.
 * @returns `before` itself when nothing changes
 */
export function merged(
  before: unknown,
  applied: unknown,
  wanted: Fields,
  mine: Fields | undefined,
  others: readonly Fields[],
  listKeys: ListKeys,
  field = "",
): unknown {
  if (wanted === true) return isEqual(before, applied) ? before : applied;
  const keys = Array.isArray(applied) ? listKeys(field) : undefined;
  const now = keys === undefined ? (before as Values | undefined) : byName(before, keys);
  const next = keys === undefined ? (applied as Values) : byName(applied, keys);
  if (!isRecord(now) && Object.keys(wanted).length === 0) return before;
  const result: Values = isRecord(now) ? { ...now } : {};
  let changes = !isRecord(now);
  const set = (name: string, value: unknown) => {
    if (value === result[name] && name in result) return;
    changes = true;
    if (value === undefined) delete result[name];
    else result[name] = value;
  };
  if (typeof mine === "object")
    for (const name in mine)
      if (!(name in wanted) && name in result)
        set(name, without(result[name], mine[name] as Fields, below(others, name), keysOfElement(name)));
  for (const name in wanted) {
    const owned = typeof mine === "object" ? mine[name] : undefined;
    const fields = wanted[name] as Fields;
    set(name, merged(result[name], next?.[name], fields, owned, below(others, name), listKeys, name));
  }
  if (!changes) return before;
  return keys === undefined ? result : Object.values(result);
}

/** Removes the fields that a manager stopped applying (`gone`), except those that `others` own or `keep` names. */
function without(value: unknown, gone: Fields, others: readonly Fields[], keep: readonly string[]): unknown {
  if (others.includes(true)) return value;
  if (gone === true) return others.length > 0 ? value : undefined;
  const keys = Array.isArray(value) ? keysOfElement(Object.keys(gone)[0] ?? "") : undefined;
  const now = keys === undefined ? value : byName(value, keys);
  if (!isRecord(now)) return undefined;
  const left = { ...now };
  for (const name in gone) {
    if (keep.includes(name)) continue;
    const rest = without(left[name], gone[name] as Fields, below(others, name), keysOfElement(name));
    if (rest === undefined) delete left[name];
    else left[name] = rest;
  }
  // Remove an object or list that is now empty apart from merge keys, unless another field manager owns it.
  if (Object.keys(left).every((name) => keep.includes(name)) && others.length === 0) return undefined;
  return keys === undefined ? left : Object.values(left);
}

/** The conflicts of a server-side apply: the fields that it would change, but that another field manager owns. */
export function conflicts(
  before: unknown,
  applied: unknown,
  wanted: Fields,
  others: readonly Owner[],
  listKeys: ListKeys,
): { readonly path: readonly string[]; readonly owner: Owner }[] {
  const found: { path: string[]; owner: Owner }[] = [];
  const visit = (
    now: unknown,
    next: unknown,
    fields: Fields,
    owners: readonly (readonly [Owner, Fields])[],
    path: string[],
  ) => {
    if (owners.length === 0 || now === next) return;
    if (fields === true) {
      if (!isEqual(now, next)) for (const [owner] of owners) found.push({ path, owner });
      return;
    }
    const keys = Array.isArray(next) ? listKeys(path.at(-1) ?? "") : undefined;
    const [a, b] = keys === undefined ? [now, next] : [byName(now, keys), byName(next, keys)];
    for (const name in fields) {
      const owning = owners.flatMap(([owner, of]) => {
        const own = of === true ? true : of[name];
        return own === undefined ? [] : [[owner, own] as const];
      });
      visit((a as Values | undefined)?.[name], (b as Values)[name], fields[name] as Fields, owning, [...path, name]);
    }
  };
  visit(
    before,
    applied,
    wanted,
    others.map((owner) => [owner, owner.fields] as const),
    [],
  );
  return found;
}

export function withoutPath(fields: Fields, [name, ...rest]: readonly string[]): Fields {
  if (fields === true || name === undefined || fields[name] === undefined) return fields;
  const { [name]: at, ...others } = fields;
  if (rest.length === 0 || at === true) return others;
  return { ...others, [name]: withoutPath(at as Fields, rest) };
}

/** Formats a field path, such as `.status.conditions[Armed].reason`. */
export function shown(path: readonly string[]): string {
  return path
    .map((name) => (name.startsWith("[") ? `[${Object.values(elementKeys(name)).join()}]` : `.${name}`))
    .join("");
}

/** Deep equality of plain data, ignoring undefined fields. */
export function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((item, i) => isEqual(item, b[i]));
  if (Array.isArray(b)) return false;
  let count = 0;
  for (const name in a) {
    const value = (a as Values)[name];
    if (value === undefined) continue;
    count += 1;
    if (!isEqual(value, (b as Values)[name])) return false;
  }
  for (const name in b) if ((b as Values)[name] !== undefined) count -= 1;
  return count === 0;
}

function below(others: readonly Fields[], name: string): readonly Fields[] {
  return others.flatMap((fields) => {
    const own = fields === true ? true : fields[name];
    return own === undefined ? [] : [own];
  });
}

function elementName(item: Values, keys: readonly string[]): string {
  return `[${JSON.stringify(keys.map((key) => [key, item[key]]))}]`;
}

function elementKeys(name: string): Values {
  return Object.fromEntries(JSON.parse(name.slice(1, -1)) as [string, unknown][]);
}

function keysOfElement(name: string): readonly string[] {
  return name.startsWith("[") ? Object.keys(elementKeys(name)) : [];
}

function byName(list: unknown, keys: readonly string[]): Values {
  return Object.fromEntries(((list as Values[] | undefined) ?? []).map((item) => [elementName(item, keys), item]));
}
