/** The default values of an appliance's deployment options and properties. Pure. */
import type { Element } from "../xml.ts";

/** Whether an element applies to the default deployment option, if the appliance offers several. */
export function isOfDefaultOption(envelope: Element, { attributes: { configuration } }: Element): boolean {
  const options = envelope.one("DeploymentOptionSection")?.all("Configuration") ?? [];
  const chosen = options.find(({ attributes }) => /^(true|1)$/.test(attributes.default ?? "")) ?? options[0];
  return configuration?.split(" ").includes(chosen?.attributes.id ?? "") ?? true;
}

/**
 * Replaces a reference to a property by its default, which can refer to another property.
 * @param scopes the machine, followed by its enclosing collections
 * @returns undefined if the property has no default
 */
export function resolved(text: string | undefined, envelope: Element, scopes: readonly Element[]): string | undefined {
  const properties = scopes
    .flatMap((scope) => scope.all("ProductSection"))
    .flatMap((section) => section.all("Property").map((property) => ({ property, section: section.attributes })));
  for (let value = text; ;) {
    const [, name] = /^\$\{(.+)\}$/.exec(value?.trim() ?? "") ?? [];
    if (name === undefined) return value;
    const at = properties.findIndex(({ property: { attributes }, section }) =>
      [attributes.key, [section.class, attributes.key, section.instance].filter(Boolean).join(".")].includes(name),
    );
    // Each property is used once, which ends a circle of references.
    const property = at < 0 ? undefined : properties.splice(at, 1)[0]?.property;
    value = (property?.all("Value").findLast((each) => isOfDefaultOption(envelope, each)) ?? property)?.attributes
      .value;
  }
}
