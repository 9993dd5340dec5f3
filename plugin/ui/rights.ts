import { API_VERSION } from "../../crds/index.ts";
import type { Clock } from "../../lib/clock.ts";
import type { KubeObject, ResourceType } from "../../lib/kube/index.ts";
import type { Connection } from "../shared/connection.ts";

/** An RBAC permission on a Quorate resource, optionally for a single object. */
export interface Right {
  readonly verb: "create" | "patch" | "delete";
  readonly resource: string;
  readonly subresource?: string;
  readonly name?: string;
}

interface AccessReview extends KubeObject {
  spec: { resourceAttributes: Right & { group: string; namespace: string } };
  status?: { allowed: boolean };
}

const ACCESS_REVIEWS: ResourceType<AccessReview> = {
  apiVersion: "authorization.k8s.io/v1",
  kind: "SelfSubjectAccessReview",
  plural: "selfsubjectaccessreviews",
  namespaced: false,
};
const KEPT_MS = 30_000;
const TIMEOUT_MS = 3_000;

/** Caches the user's RBAC permissions, only to decide which buttons to show. The API server checks each action. */
export class Rights {
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #answers = new Map<string, { readonly atMs: number; readonly allowed: Promise<boolean> }>();

  constructor(connection: Connection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  /** Whether the user has all these permissions. Also false if the API server does not answer. */
  async has(...rights: readonly Right[]): Promise<boolean> {
    const nowMs = this.#clock.elapsedMs();
    for (const [key, { atMs }] of this.#answers) if (nowMs - atMs > KEPT_MS) this.#answers.delete(key);
    const answers = rights.map((right) => {
      const key = JSON.stringify(right);
      const known = this.#answers.getOrInsertComputed(key, () => ({ atMs: nowMs, allowed: this.#ask(right, key) }));
      return known.allowed;
    });
    return (await Promise.all(answers)).every(Boolean);
  }

  async #ask(right: Right, key: string): Promise<boolean> {
    const { client, namespace } = this.#connection;
    const [group = ""] = API_VERSION.split("/");
    const review = { metadata: { name: "" }, spec: { resourceAttributes: { ...right, group, namespace } } };
    try {
      return (await client.create(ACCESS_REVIEWS, review, { timeoutMs: TIMEOUT_MS })).status?.allowed === true;
    } catch {
      this.#answers.delete(key);
      return false;
    }
  }
}
