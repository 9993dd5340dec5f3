/** Counts an API server's requests by resource and client, from its audit log. */
import { readFileSync, statSync } from "node:fs";

export interface AskedRequest {
  /** As the API server names it: get, list, watch, create, update, patch, delete. */
  readonly verb: string;
  /** Plural, such as `guests`. */
  readonly resource: string;
  /** The field manager of a write. For one without, and for reads, the program. */
  readonly by: string;
  /** The HTTP status of the response. */
  readonly code: number;
}

interface AuditEvent {
  readonly verb: string;
  readonly requestURI: string;
  readonly userAgent?: string;
  readonly objectRef?: { readonly resource?: string };
  readonly responseStatus?: { readonly code?: number };
}

const WRITES = new Set(["create", "update", "patch", "delete", "deletecollection"]);

export class AuditLog {
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
  }

  /** The log's current end offset, for `since`. */
  get place(): number {
    return statSync(this.#file).size;
  }

  /** The resource requests logged between two offsets. */
  since(place: number, until = this.place): AskedRequest[] {
    const lines = readFileSync(this.#file).subarray(place, until).toString().split("\n");
    return lines.flatMap((line) => {
      // The last line may be half written.
      if (!line.endsWith("}")) return [];
      const { verb, requestURI, userAgent = "", objectRef, responseStatus } = JSON.parse(line) as AuditEvent;
      if (objectRef?.resource === undefined) return [];
      const manager = new URL(requestURI, "http://api").searchParams.get("fieldManager");
      const program = userAgent.split("/")[0] ?? "";
      // All writes without a manager of their own are by "quorate".
      const by = manager === null || manager === "quorate" ? program : manager;
      return [{ verb, resource: objectRef.resource, by: withoutNode(by), code: responseStatus?.code ?? 0 }];
    });
  }
}

/** All agents count as one. */
function withoutNode(manager: string): string {
  return manager.replace(/^quorate-agent-.*/, "agents").replace("quorate-bench-agents", "agents");
}

export function isWrite({ verb }: AskedRequest): boolean {
  return WRITES.has(verb);
}

/** Such as `patch guests, agents`. */
export function nameOf({ verb, resource, by, code }: AskedRequest): string {
  return `${verb} ${resource}, ${by}${code < 300 ? "" : `: refused, ${code}`}`;
}

/** By name, most first. */
export function countedBy(requests: readonly AskedRequest[]): [name: string, count: number][] {
  const counts = new Map<string, number>();
  for (const request of requests) counts.set(nameOf(request), (counts.get(nameOf(request)) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a);
}
