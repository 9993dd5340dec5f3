/** Generates the schemas of GuestTemplate and of a Guest's overrides from GuestSpec, into marked YAML blocks. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { dump, load } from "js-yaml";
import { type CrdManifest, type Schema, schemaOf } from "../manifests.ts";
import { TEMPLATE_FIELDS } from "../rules/templates.ts";

const BLOCK = /^( *)# Made of GuestSpec by template-schemas.ts: make generate\n(?:.*\n)*? *# End\n/m;
const OF_NONE = ["machine.driver", "machine.xml", "machine.nodeNames", "volumes[].source"];
/** Fields that must be unique to a guest, so a template cannot set them. */
const OF_ONE_GUEST = [
  "machine.uuid",
  "machine.stateGeneration",
  "machine.networks[].macAddress",
  "machine.networks[].address",
  "container.hostname",
  "container.networks[].macAddress",
  "container.networks[].address",
  "container.networks[].ipv6Address",
];

/** Repository path -> regenerated content, for guest.yaml and guesttemplate.yaml. */
export function templateSchemaFiles(): Map<string, string> {
  const read = (file: string) => readFileSync(join(import.meta.dirname, "..", file), "utf8");
  const fields = schemaOf(load(read("guest.yaml")) as CrdManifest).properties?.spec?.properties ?? {};
  const withBlock = (file: string, isOverride: boolean): [string, string] => {
    const properties = Object.fromEntries(
      TEMPLATE_FIELDS.map((name) => [name, copyOf(fields[name] ?? {}, name, isOverride)]),
    );
    const lines = dump({ properties }, { lineWidth: -1, noRefs: true }).trimEnd().split("\n");
    const block = (whole: string, indent: string) =>
      [whole.split("\n")[0], ...[...lines, "# End"].map((line) => indent + line), ""].join("\n");
    return [`crds/${file}`, read(file).replace(BLOCK, block)];
  };
  return new Map([withBlock("guest.yaml", true), withBlock("guesttemplate.yaml", false)]);
}

/**
 * Copies a GuestSpec field's schema for a GuestTemplate or a Guest's template overrides. Omits defaults, which would
 * look like values set by the user, and cross-field rules, which are checked on the resulting Guest.
 */
function copyOf(schema: Schema, path: string, isOverride: boolean): Schema {
  const { title, default: _default, "x-kubernetes-validations": rules, required, properties, items, ...rest } = schema;
  const leftOut = isOverride ? OF_NONE : [...OF_NONE, ...OF_ONE_GUEST];
  const below = Object.entries(properties ?? {}).filter(([name]) => !leftOut.includes(`${path}.${name}`));
  // A Guest's template overrides are partial: require only `name`, except in references to a Secret or ConfigMap key.
  const needed =
    isOverride && required?.includes("key") !== true ? required?.filter((name) => name === "name") : required;
  const prefix = isOverride ? "Override" : "Template";
  return {
    ...(title && { title: properties === undefined ? title : `${prefix}${title.replace(/^Guest/, "")}` }),
    ...rest,
    ...(isOverride && { description: `As spec.${path}. Default: the template's.` }),
    ...(schema.type === "string" && rules !== undefined && { "x-kubernetes-validations": rules }),
    ...(needed?.length && { required: needed }),
    ...(properties && {
      properties: Object.fromEntries(
        below.map(([name, field]) => [name, copyOf(field, `${path}.${name}`, isOverride)]),
      ),
    }),
    ...(items && { items: copyOf(items, `${path}[]`, isOverride) }),
  };
}
