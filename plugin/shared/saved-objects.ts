import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { loadAll } from "js-yaml";
import { QuorateError } from "../../lib/errors.ts";
import type { KubeObject } from "../../lib/kube/index.ts";

/**
 * The objects in a file that `kubectl get -o yaml` or `-o json` has written, or in all such files of a folder, such as
 * an unpacked support bundle.
 * @throws QuorateError FileNotReadable
 */
export function savedObjects(path: string): KubeObject[] {
  try {
    return filesIn(path).flatMap((file) => (loadAll(readFileSync(file, "utf8")) as unknown[]).flatMap(objectsIn));
  } catch (error) {
    const why = error instanceof Error ? (error.message.split("\n")[0] ?? "") : String(error);
    throw new QuorateError(
      "FileNotReadable",
      `${path} holds no saved objects: ${why}; write them with kubectl get ... -o yaml`,
    );
  }
}

function filesIn(path: string): string[] {
  if (!statSync(path).isDirectory()) return [path];
  const names = readdirSync(path, { recursive: true, encoding: "utf8" });
  return names
    .filter((name) => /\.(ya?ml|json)$/.test(name))
    .sort()
    .map((name) => join(path, name));
}

/** The Kubernetes objects in a document, which is a single object or a List. */
function objectsIn(document: unknown): KubeObject[] {
  const { kind, metadata, items } = (document ?? {}) as { kind?: unknown; metadata?: object; items?: unknown };
  if (Array.isArray(items)) return items.flatMap(objectsIn);
  const isObject = typeof kind === "string" && typeof metadata === "object" && metadata !== null && "name" in metadata;
  return isObject ? [document as KubeObject] : [];
}
