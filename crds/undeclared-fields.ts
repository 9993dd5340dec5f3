/** Checks that a controller or agent writes only the fields that `WRITERS` allows it. */

import { AGENT, MANAGERS, WRITERS, type Writer } from "./writers.ts";

/**
 * The fields in a write that `WRITERS` does not allow this field manager to write.
 * @param written an applied object, or a patch. Fields that only identify the object do not count.
 * @param isApplied true for server-side apply, which takes ownership and so must not include shared fields
 */
export function undeclaredFields(kind: string, manager: string, written: object, isApplied: boolean): string[] {
  const { may, others } = declaredFor(kind, manager, isApplied);
  return fieldsOf(written).filter((field) => {
    const declared = may.filter((one) => isWithin(field, one));
    if (declared.length === 0) return true;
    // A field manager that declares `status` as a whole may still not write a status field that another declares.
    return (
      declared.every((one) => one === "status") && others.some((other) => other !== "status" && isWithin(field, other))
    );
  });
}

interface Declared {
  /** The paths of the fields that this field manager may write. */
  readonly may: readonly string[];
  /** Fields that other managers own. */
  readonly others: readonly string[];
}

/** Caches the allowed fields by kind and field manager, because every API write is checked against them. */
const declared = new Map<string, Declared>();

function declaredFor(kind: string, manager: string, isApplied: boolean): Declared {
  const key = `${kind} ${manager} ${isApplied}`;
  const known = declared.get(key);
  if (known !== undefined) return known;
  const own = WRITERS.filter((writer) => writer.kind === kind && isManager(writer, manager));
  const may = own.flatMap(({ owns, sets = [] }) => (isApplied ? owns : [...owns, ...sets]));
  const others = WRITERS.filter((writer) => writer.kind === kind && !own.includes(writer)).flatMap(({ owns }) => owns);
  declared.set(key, { may, others });
  return { may, others };
}

function isManager({ manager }: Writer, name: string): boolean {
  return manager === name || (manager === AGENT && name.startsWith(`${AGENT}-`) && name !== MANAGERS.assignment);
}

/** Whether `field` equals `declared` or is nested in it. */
export function isWithin(field: string, declared: string): boolean {
  return field === declared || field.startsWith(`${declared}.`) || field.startsWith(`${declared}[`);
}

const IDENTITY = new Set(["name", "namespace", "uid", "resourceVersion"]);

function fieldsOf({ metadata = {}, ...rest }: { readonly metadata?: object }): string[] {
  const marked = Object.fromEntries(Object.entries(metadata).filter(([name]) => !IDENTITY.has(name)));
  return leavesOf({ ...rest, metadata: marked }, "").filter((field) => !/^(apiVersion|kind)$/.test(field));
}

/** The leaf paths of a value. Conditions are keyed by type, annotations and labels by name; other lists are leaves. */
function leavesOf(value: unknown, path: string): string[] {
  if (Array.isArray(value) && path.endsWith(".conditions"))
    return (value as { type: string }[]).map(({ type }) => `${path}[${type}]`);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return [path];
  const isMap = /^metadata\.(annotations|labels)$/.test(path);
  return Object.entries(value).flatMap(([name, below]) => {
    if (below === undefined) return [];
    return leavesOf(below, path === "" ? name : isMap ? `${path}[${name}]` : `${path}.${name}`);
  });
}
