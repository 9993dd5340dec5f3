import type { Guest } from "../../crds/index.ts";

interface Expected {
  readonly guest: string;
  /** The guest's new node, and the run that it began there. */
  readonly target: string;
  readonly run: number;
  readonly work: () => Promise<void>;
  done?: Promise<void>;
}

/** What this node does when the first run comes back from where a guest has migrated live. An agent that restarts forgets it. */
export class RunsBack {
  readonly #guest: (name: string) => Guest | undefined;
  /** By vmid. */
  readonly #expected = new Map<number, Expected>();

  constructor(guest: (name: string) => Guest | undefined) {
    this.#guest = guest;
  }

  expect(vmid: number, expected: Expected): void {
    this.#expected.set(vmid, expected);
  }

  /** The guest's owner asks what this node has. In a later run, it may have gone on from an older copy, so nothing is done then. */
  async begins(vmid: number, from: string): Promise<void> {
    const expected = this.#expected.get(vmid);
    if (expected === undefined) return;
    const run = this.#guest(expected.guest)?.status?.run?.number ?? 0;
    if (from !== expected.target || run !== expected.run) return;
    expected.done ??= expected.work().finally(() => this.#expected.delete(vmid));
    await expected.done;
  }
}
