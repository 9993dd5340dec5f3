import type { ExternalReason } from "../../lib/errors.ts";
import { UnreachableError } from "../../lib/kube/index.ts";
import type { ApiLink } from "./api-link.ts";

/** The simulated process that calls the API. It receives nothing while frozen, and sends nothing once dead. */
export interface Caller {
  readonly isDead: boolean;
  deliver(work: () => void): void;
}

export interface Call {
  timeoutMs?: number;
  signal?: AbortSignal;
}

export interface Asked<T> {
  readonly link: ApiLink;
  /** The longest one-way delay of the request while the connection to the API server has no fault. */
  readonly latencyMs: number;
  readonly caller: Caller;
  /** A description of the request, for error messages. */
  readonly doing: string;
  readonly call: Call;
  /** Executes the request on the server. */
  readonly work: () => T;
  /** Called when any response from the API server arrives, including an error. */
  readonly heard: () => void;
  readonly after: (ms: number, work: () => void) => void;
  /** A random number in [0, 1). */
  readonly random: () => number;
}

/** The maximum delay before a request is retransmitted once the link is back. */
const SENT_AGAIN_MS = 1_000;

/** Sends a request over a bad link. The request and its answer may be late or lost. */
export function askBadly<T>({
  link,
  latencyMs,
  caller,
  doing,
  call,
  work,
  heard,
  after,
  random,
}: Asked<T>): Promise<T> {
  const { timeoutMs = 10_000, signal } = call;
  const answer = Promise.withResolvers<T>();
  if (signal?.aborted) {
    answer.reject(signal.reason);
    return answer.promise;
  }
  const fail = (reason: "ApiServerTimeout" | ExternalReason, status: number) =>
    answer.reject(new UnreachableError(reason, status, `${doing}: ${status === 0 ? "no answer" : "not well"}`));
  let isOver = false;
  after(timeoutMs, () => {
    isOver = true;
    caller.deliver(() => fail("ApiServerTimeout", 0));
  });
  signal?.addEventListener("abort", () => answer.reject(signal.reason), { once: true });
  const { failing, answersLost } = link.state;
  const delayMs = link.state.delayMs + latencyMs;
  const isRefused = random() < failing;
  const isLost = random() < answersLost;
  const arrive = () => {
    let settle = () => fail({ class: "transient", reason: "ServerError" }, 500);
    try {
      const result = isRefused ? undefined : work();
      if (!isRefused) settle = () => answer.resolve(result as T);
    } catch (error) {
      settle = () => answer.reject(error);
    }
    if (isLost) return;
    after(random() * delayMs, () => {
      if (link.state.cut) return;
      heard();
      caller.deliver(settle);
    });
  };
  if (!link.state.cut) after(random() * delayMs, arrive);
  else
    whenWhole(
      link,
      () => isOver || caller.isDead,
      () => after(random() * SENT_AGAIN_MS, () => (isOver || link.state.cut ? undefined : arrive())),
    );
  return answer.promise;
}

/** Sends a request once a cut API connection is back, unless its caller has given up. This models retransmission. */
function whenWhole(link: ApiLink, isOver: () => boolean, send: () => void): void {
  const unsubscribe = link.subscribe(() => {
    if (link.state.cut && !isOver()) return;
    unsubscribe();
    if (!isOver()) send();
  });
}
