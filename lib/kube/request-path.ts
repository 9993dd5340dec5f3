import type { ResourceType } from "./resource.ts";

export type Query = Record<string, string | number | undefined>;

/** A subresource such as `status` or `approval`. */
export type Subresource = string;

/** The escaped URL path of an object on the API server, or of its collection if `name` is omitted. */
export function pathOf(
  type: ResourceType,
  namespace: string | undefined,
  name?: string,
  query: Query = {},
  subresource?: Subresource,
): string {
  if (name !== undefined && type.namespaced && namespace === undefined) {
    throw new TypeError(`${type.kind} ${name}: a namespaced kind needs a namespace`);
  }
  const root = type.apiVersion.includes("/") ? `/apis/${type.apiVersion}` : `/api/${type.apiVersion}`;
  const parts = [
    ...(type.namespaced && namespace !== undefined ? ["namespaces", namespace] : []),
    type.plural,
    ...(name === undefined ? [] : [name]),
    ...(subresource === undefined ? [] : [subresource]),
  ];
  const asked = new URLSearchParams();
  for (const [key, value] of Object.entries(query)) if (value !== undefined) asked.set(key, String(value));
  return `${root}/${parts.map(encodeURIComponent).join("/")}${asked.size > 0 ? `?${asked}` : ""}`;
}
