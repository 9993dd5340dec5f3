/** Parses the output of `zfs get`. */

interface Property {
  readonly value: string;
  /** The value is set on the dataset itself, not inherited. */
  readonly local: boolean;
  /** The property was set by a stream in `zfs receive`. */
  readonly received?: boolean;
  /** A mount option overrides the property's stored value, as when userland ZFS mounts a read-only clone. */
  readonly temporary?: boolean;
}

/** The properties of one dataset or snapshot, by their names. */
export type Properties = ReadonlyMap<string, Property>;

export function parseProperties(output: string): Map<string, Properties> {
  const all = new Map<string, Map<string, Property>>();
  for (const line of output.split("\n")) {
    const [name, property, value, source] = line.split("\t");
    if (name === undefined || property === undefined || value === undefined) continue;
    const properties = all.get(name) ?? new Map<string, Property>();
    const [local, received, temporary] = [source === "local", source === "received", source === "temporary"];
    all.set(name, properties.set(property, { value, local, received, temporary }));
  }
  return all;
}
