import { formatKey, type KubeObject, type ResourceType } from "../../lib/kube/index.ts";
import type { Owner } from "./owned-fields.ts";

export type Stored = KubeObject & Record<string, unknown>;

/** A stored object. It is frozen, so that all readers can share it. */
export interface Entry {
  readonly object: Stored;
  readonly owners: readonly Owner[];
}

export interface Change {
  readonly revision: number;
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly object: Stored;
  /** The object before this change; absent if the change created it. */
  readonly before?: Stored | undefined;
}

/** The minimum number of changes kept per kind, for watches that start from an earlier revision. */
const REMEMBERED = 2_000;

class Kind {
  readonly entries: Map<string, Entry>;
  changes: Change[] = [];
  /** The revision up to which the change history is compacted. */
  forgotten: number;
  #sorted: readonly Stored[] | undefined;

  constructor(entries: ReadonlyMap<string, Entry>, forgotten: number) {
    this.entries = new Map(entries);
    this.forgotten = forgotten;
  }

  set(key: string, entry: Entry | undefined): void {
    if (entry === undefined) this.entries.delete(key);
    else this.entries.set(key, entry);
    this.#sorted = undefined;
  }

  /** All objects, sorted by key. */
  get all(): readonly Stored[] {
    this.#sorted ??= [...this.entries].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, { object }]) => object);
    return this.#sorted;
  }

  note(change: Change): void {
    this.changes.push(change);
    if (this.changes.length < 2 * REMEMBERED) return;
    this.forgotten = this.changes[REMEMBERED - 1]?.revision ?? this.forgotten;
    this.changes = this.changes.slice(REMEMBERED);
  }
}

/** The store of an API server: objects by kind. Each change has its own revision. */
export class Store {
  revision = 1;
  #kinds = new Map<string, Kind>();
  readonly #types = new Map<string, ResourceType>();
  /** Called for each change, in order. */
  onChange: (type: ResourceType, change: Change) => void = () => undefined;

  kind(type: ResourceType): Kind {
    const { plural } = type;
    const known = this.#kinds.get(plural);
    if (known !== undefined) return known;
    const made = new Kind(new Map(), 0);
    this.#kinds.set(plural, made);
    this.#types.set(plural, type);
    return made;
  }

  /** Stores or deletes an object. @returns the object with its new revision */
  write(type: ResourceType, object: Stored, owners: readonly Owner[], how: Change["type"]): Stored {
    this.revision += 1;
    const metadata = { ...object.metadata, resourceVersion: String(this.revision) };
    const kept = frozen({ ...object, metadata });
    const kind = this.kind(type);
    const before = kind.entries.get(formatKey(metadata))?.object;
    kind.set(formatKey(metadata), how === "DELETED" ? undefined : { object: kept, owners });
    const change = { revision: this.revision, type: how, object: kept, before };
    kind.note(change);
    this.onChange(type, change);
    return kept;
  }

  everything(): { readonly type: ResourceType; readonly object: Stored }[] {
    return [...this.#types.values()].flatMap((type) => this.kind(type).all.map((object) => ({ type, object })));
  }

  /** Discards the change history, so that a watch from an earlier revision is refused. */
  compact(): void {
    for (const kind of this.#kinds.values()) {
      kind.forgotten = this.revision;
      kind.changes = [];
    }
  }

  /** Simulates an etcd backup. @returns a function that reverts all objects and the revision to this moment */
  backup(): () => void {
    const { revision } = this;
    const kept = new Map([...this.#kinds].map(([name, { entries }]) => [name, new Map(entries)]));
    return () => {
      this.revision = revision;
      this.#kinds = new Map([...kept].map(([name, entries]) => [name, new Kind(entries, 0)]));
    };
  }
}

/** Deep-freezes a value, skipping parts that are already frozen. */
function frozen<V>(value: V): V {
  if (typeof value !== "object" || value === null || Object.isFrozen(value)) return value;
  for (const name in value) frozen(value[name]);
  return Object.freeze(value);
}
