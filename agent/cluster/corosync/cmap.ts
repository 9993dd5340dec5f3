/** The keys and values that corosync-cmapctl prints. */
export type Cmap = ReadonlyMap<string, string>;

/** Parses lines such as `totem.config_version (u64) = 3`. Ignores other lines (binary values, messages). */
export function parseCmap(output: string): Cmap {
  const map = new Map<string, string>();
  for (const line of output.split("\n")) {
    const [, key, value] = /^(\S+) \((?:str|dbl|flt|[iu]\d+)\) = (.*)$/.exec(line) ?? [];
    if (key !== undefined && value !== undefined) map.set(key, value);
  }
  return map;
}

/** A key's numeric value. Undefined if it is missing or not a number. */
export function cmapNumber(map: Cmap, key: string): number | undefined {
  const value = map.get(key);
  if (value === undefined || value.trim() === "") return undefined;
  const number = Number(value);
  return Number.isFinite(number) ? number : undefined;
}

/** The node ids of the loaded nodelist. */
export function cmapNodeIds(map: Cmap): number[] {
  const ids = [...map.keys()]
    .filter((key) => /^nodelist\.node\.\d+\.nodeid$/.test(key))
    .map((key) => cmapNumber(map, key));
  return ids.filter((id) => id !== undefined).sort((a, b) => a - b);
}

/** Ids and names of the loaded nodelist; a node without a name is left out. */
export function cmapNodeNames(map: Cmap): { nodeId: number; name: string }[] {
  const named = [...map.keys()].flatMap((key) => {
    const index = /^nodelist\.node\.(\d+)\.nodeid$/.exec(key)?.[1];
    const name = map.get(`nodelist.node.${index}.name`);
    const nodeId = cmapNumber(map, key);
    return index === undefined || name === undefined || nodeId === undefined ? [] : [{ nodeId, name }];
  });
  return named.sort((a, b) => a.nodeId - b.nodeId);
}
