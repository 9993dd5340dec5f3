/** The part of the surface that the chart declares: kinds, fields, values and alerts. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { type CrdManifest, isInternal, type Schema, schemaOf } from "../../crds/index.ts";

/** The definitions in crds/, not the chart's copies, which may be older. */
export function definitionsOf(root: string): CrdManifest[] {
  return globSync(join(root, "crds/*.yaml")).map((file) => load(readFileSync(file, "utf8")) as CrdManifest);
}

export function apiEntries(definitions: readonly CrdManifest[]): string[] {
  return definitions.flatMap((definition) => {
    const { group, names, versions } = definition.spec;
    const { spec = {}, status = {} } = schemaOf(definition).properties ?? {};
    return [
      ...versions.filter(({ served }) => served).map(({ name }) => `kind ${names.kind} ${group}/${name}`),
      ...[names.plural, ...names.shortNames, ...names.categories].map((name) => `kind ${names.kind} named ${name}`),
      ...schemaEntries("field", `${names.kind}.spec`, spec, true),
      ...schemaEntries("field", `${names.kind}.status`, status, false),
    ];
  });
}

export function chartEntries(root: string): string[] {
  const read = (file: string) => readFileSync(join(root, "charts/quorate", file), "utf8");
  const { properties = {} } = JSON.parse(read("values.schema.json")) as Schema;
  return [
    ...Object.entries(properties).flatMap(([name, schema]) => schemaEntries("chart-value", name, schema, false)),
    ...[...read("files/alerts.yaml").matchAll(/- alert: (\w+)/g)].map(([, name]) => `alert ${name}`),
  ];
}

/**
 * One entry for each fact, so that a further value of an enum adds an entry and changes none.
 * @param isInput users write it
 */
function schemaEntries(what: string, path: string, schema: Schema, isInput: boolean): string[] {
  if (isInternal(schema)) return [];
  const children = Object.entries(schema.properties ?? {}).flatMap(([name, child]) => [
    ...(isInput && !schema.required?.includes(name) ? [`${what} ${path}.${name} optional`] : []),
    ...schemaEntries(what, `${path}.${name}`, child, isInput),
  ]);
  const hasDefault = schema.default !== undefined && typeof schema.default !== "object";
  return [
    ...[schema.type ?? "any"].flat().map((type) => `${what} ${path} ${type}`),
    ...(schema.enum ?? []).map((value) => `${what} ${path} value ${value}`),
    ...(hasDefault ? [`${what} ${path} default ${JSON.stringify(schema.default)}`] : []),
    ...children,
    ...(schema.items === undefined ? [] : schemaEntries(what, `${path}[]`, schema.items, isInput)),
  ];
}
