import { classify, QuorateError } from "../../../lib/errors.ts";
import { linkEnvelope, messageIn, refusal, resultIn, SILENCE_MS } from "../../peer/index.ts";
import type { Secured } from "./gate.ts";

const ANSWER_WITHIN_MS = 30_000;
/** Limit on a peer's concurrent requests, each of which may cause a request to the API server. */
const MOST_OPEN_QUESTIONS = 32;

/** Handles a peer's request. @param body not validated yet */
export type Answerer = (link: Link, op: string, body: unknown) => Promise<unknown>;

/** A persistent connection to a peer's agent. Either side can send requests, regardless of which one dialled. */
export class Link {
  readonly peer: string;
  readonly node: string;
  /** The address that this side dialled. Undefined for an inbound connection. */
  readonly address: string | undefined;
  /** Resolves with the cause when the connection ends. */
  readonly ended: Promise<QuorateError>;
  readonly #connection: Secured["connection"];
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #asked = 0;
  #answering = 0;

  constructor({ peer, node, connection }: Secured, address: string | undefined, answer: Answerer) {
    this.peer = peer;
    this.node = node;
    this.address = address;
    this.#connection = connection;
    const stopAlive = connection.keepAlive();
    this.ended = this.#read(answer).catch((error: unknown) => {
      stopAlive();
      connection.destroy();
      for (const { reject } of this.#waiting.values()) reject(error);
      return classify(error);
    });
  }

  /** Sends a request, and returns the unvalidated response. Throws the peer's error, ConnectionLost or NoAnswer. */
  async ask(op: string, body: object = {}): Promise<unknown> {
    const [ask, waiting] = [++this.#asked, Promise.withResolvers<unknown>()];
    const late = `node "${this.node}" of ClusterPeer "${this.peer}" did not answer within ${ANSWER_WITHIN_MS} ms`;
    const timer = setTimeout(() => waiting.reject(new QuorateError("NoAnswer", late)), ANSWER_WITHIN_MS);
    this.#waiting.set(ask, waiting);
    this.#connection.send({ ask, op, body }).catch(waiting.reject);
    try {
      return resultIn(await waiting.promise);
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(ask);
    }
  }

  close(): void {
    this.#connection.destroy();
  }

  async #read(answerer: Answerer): Promise<never> {
    for (;;) {
      const message = messageIn(await this.#connection.reader.next(SILENCE_MS));
      const { ask, answer, op = "" } = linkEnvelope(message, "message");
      if (answer !== undefined) this.#waiting.get(answer)?.resolve(message);
      if (ask === undefined) continue;
      if (++this.#answering > MOST_OPEN_QUESTIONS)
        throw new QuorateError("TooManyRequests", `node "${this.node}" of ClusterPeer "${this.peer}" asks too much`);
      void answerer(this, op, (message as { body?: unknown }).body)
        .then((result) => ({ ok: true, result }), refusal)
        .then((reply) => this.#connection.send({ answer: ask, ...reply }))
        .catch(() => this.close())
        .finally(() => this.#answering--);
    }
  }
}
