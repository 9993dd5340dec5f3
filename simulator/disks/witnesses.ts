interface Restore {
  /** When the backup was taken. */
  readonly to: number;
  readonly at: number;
}

/** Records which hosts could read what a restore of etcd has erased. Times are in virtual milliseconds. */
export class Witnesses {
  readonly #contacts: { readonly host: string; readonly at: number }[] = [];
  readonly #restores: Restore[] = [];

  /** Call it at each sample in which the host's agent reaches the API server. */
  contact(host: string, at: number): void {
    this.#contacts.push({ host, at });
  }

  restored(to: number, at: number): void {
    this.#restores.push({ to, at });
  }

  get lastRestore(): Restore | undefined {
    return this.#restores.at(-1);
  }

  /** When the first restore erased a write of this time. */
  erasedAt(writtenAt: number): number {
    return this.#restores.find(({ to, at }) => to <= writtenAt && writtenAt <= at)?.at ?? Infinity;
  }

  /** The hosts whose agents reached the API server between the two times. */
  inContact(from: number, to: number): Set<string> {
    return new Set(this.#contacts.flatMap(({ host, at }) => (from < at && at < to ? host : [])));
  }
}
