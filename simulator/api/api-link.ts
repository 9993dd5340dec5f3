/** The quality of one client's connection to the API server. Changes are announced to waiting requests. */
export class ApiLink {
  #state: LinkState = GOOD;
  readonly #onChange = new Set<() => void>();

  get state(): LinkState {
    return this.#state;
  }

  set(change: Partial<LinkState>): void {
    this.#state = { ...this.#state, ...change };
    for (const listener of [...this.#onChange]) listener();
  }

  mend(): void {
    this.set(GOOD);
  }

  get isGood(): boolean {
    const { cut, answersLost, failing, delayMs } = this.#state;
    return !cut && answersLost === 0 && failing === 0 && delayMs === 0;
  }

  subscribe(onChange: () => void): () => void {
    this.#onChange.add(onChange);
    return () => this.#onChange.delete(onChange);
  }
}

export interface LinkState {
  /** The connection is down: requests time out, and open watches deliver nothing. */
  readonly cut: boolean;
  /** Only the API server is unreachable. Transfers between hosts still work. */
  readonly isServerAlone: boolean;
  /** The share of requests that are carried out and whose answer is lost. */
  readonly answersLost: number;
  /** The share of requests that an unhealthy server refuses. */
  readonly failing: number;
  /** The longest delay of a request in each direction. Requests may overtake each other. */
  readonly delayMs: number;
  /** The delay of watch events. */
  readonly watchLagMs: number;
}

const GOOD: LinkState = { cut: false, isServerAlone: false, answersLost: 0, failing: 0, delayMs: 0, watchLagMs: 0 };
