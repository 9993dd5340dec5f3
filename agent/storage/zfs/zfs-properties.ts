/** The output of `zfs get`. */

interface Property {
  readonly value: string;
  /** It was set right there. */
  readonly local: boolean;
  /** It came there with a stream. */
  readonly received?: boolean;
  /** It is an option of the mount, and hides the stored value. Userland ZFS mounts a read-only clone this way. */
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
