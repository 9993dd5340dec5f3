/** Computes a Guest's spec fields from its GuestTemplate and `spec.template.overrides`. Pure. */
import { isDeepStrictEqual } from "node:util";
import { TEMPLATE_FIELDS } from "../../crds/index.ts";
import { isRecord } from "../../lib/json.ts";

type Fields = Readonly<Record<string, unknown>>;

const REFERENCES = ["password", "userData", "networkData"];

/** Selects the spec fields that a GuestTemplate can set. */
export function templateFields(spec: object): Fields {
  return Object.fromEntries(Object.entries(spec).filter(([name]) => TEMPLATE_FIELDS.some((field) => field === name)));
}

/**
 * Applies a Guest's overrides to its template's fields. Objects are merged by field, and volumes, networks and CD
 * drives by name. Other lists, and references to Secrets or ConfigMaps, are replaced.
 */
export function overridden(base: Fields, overrides: object = {}): Fields {
  const merged = Object.entries(overrides).map(([name, value]) => {
    const before = base[name];
    if (isRecord(value) && isRecord(before) && !REFERENCES.includes(name)) return [name, overridden(before, value)];
    if (!Array.isArray(value) || !Array.isArray(before) || !before.every(isRecord) || name === "idMap")
      return [name, value];
    const named = (list: readonly Fields[], item: Fields) => list.find((each) => each.name === item.name);
    const added = value.filter((item) => named(before, item) === undefined);
    return [name, [...before.map((item) => overridden(item, named(value, item))), ...added]];
  });
  return { ...base, ...Object.fromEntries(merged) };
}

/** The JSON merge patch that turns `before` into `after`. */
export function difference(before: Fields, after: Fields): Fields {
  const changes = Object.keys({ ...before, ...after }).flatMap((name) => {
    const [old, value = null] = [before[name], after[name]];
    if (isDeepStrictEqual(old, value)) return [];
    return [[name, isRecord(old) && isRecord(value) ? difference(old, value) : value]];
  });
  return Object.fromEntries(changes);
}

/**
 * Parses the GuestTemplate spec that a host saved for a guest. Keeps only the cloud-init references that the current
 * template has too. Otherwise a compromised host could add a reference, and so gain access to any Secret.
 */
export function rememberedSpec(record: string | undefined, name: string, present: object = {}): Fields | undefined {
  try {
    const remembered = JSON.parse(record ?? "null") as { name: string; spec: Fields } | null;
    if (remembered?.name !== name) return undefined;
    const spec = templateFields(remembered.spec);
    const [own, allowed] = [cloudInitOf(spec), cloudInitOf(templateFields(present))];
    if (own === undefined) return spec;
    const kept = Object.entries(own).filter(
      ([field, value]) => !REFERENCES.includes(field) || isDeepStrictEqual(value, allowed?.[field]),
    );
    return { ...spec, machine: { ...(spec.machine as Fields), cloudInit: Object.fromEntries(kept) } };
  } catch {
    return undefined;
  }
}

function cloudInitOf({ machine }: Fields): Fields | undefined {
  return isRecord(machine) && isRecord(machine.cloudInit) ? machine.cloudInit : undefined;
}
