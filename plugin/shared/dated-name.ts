import { type KubeObject, type ResourceType, rfc3339 } from "../../lib/kube/index.ts";
import type { Connection } from "./connection.ts";

/** A free name that ends with the time. Scripts can issue several commands in a second, so it may be a later second. */
export async function datedName<T extends KubeObject>(
  { client, namespace }: Pick<Connection, "client" | "namespace">,
  type: ResourceType<T>,
  prefix: string,
  wallMs: number,
): Promise<string> {
  for (let ms = wallMs; ; ms += 1000) {
    const name = prefix + rfc3339(ms).slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");
    if ((await client.get(type, { namespace, name })) === undefined) return name;
  }
}
