import { promisify } from "node:util";
import koffi from "koffi";
import { CorosyncError, LibraryMissing } from "./errors.ts";

const OK = 1;
const NO_MORE = 27;
const NOT_THERE = 12;
const ICMAP = 0;
const STATISTICS = 1;
const KEY_BYTES = 256;
/** Buffer size for one cmap value, much larger than any value that the keeper reads. */
const VALUE_BYTES = 4096;
const VERSION = "totem.config_version";
const LINKS = 8;

/** Decoders for the integer types of `cmap_value_types_t`. */
const NUMBERS: Readonly<Record<number, (bytes: Buffer) => bigint | number>> = {
  1: (bytes) => bytes.readInt8(),
  2: (bytes) => bytes.readUInt8(),
  3: (bytes) => bytes.readInt16LE(),
  4: (bytes) => bytes.readUInt16LE(),
  5: (bytes) => bytes.readInt32LE(),
  6: (bytes) => bytes.readUInt32LE(),
  7: (bytes) => bytes.readBigInt64LE(),
  8: (bytes) => bytes.readBigUInt64LE(),
};
const STRING = 11;

type Call = (...args: unknown[]) => Promise<number>;
interface Bindings {
  initialize: Call;
  finalize: Call;
  get: Call;
  iterate: Call;
  next: Call;
  endIteration: Call;
}

let bindings: Bindings | undefined;

/** Loads corosync's libcmap, once. @throws LibraryMissing */
export function loadCmapLibrary(): Bindings {
  bindings ??= bind();
  return bindings;
}

function bind(): Bindings {
  try {
    const cmap = koffi.load("libcmap.so.4");
    const call = (name: string, args: string[]): Call => promisify(cmap.func(name, "int", args).async) as Call;
    return {
      initialize: call("cmap_initialize_map", ["void *", "int"]),
      finalize: call("cmap_finalize", ["uint64_t"]),
      get: call("cmap_get", ["uint64_t", "const char *", "void *", "void *", "void *"]),
      iterate: call("cmap_iter_init", ["uint64_t", "const char *", "void *"]),
      next: call("cmap_iter_next", ["uint64_t", "uint64_t", "void *", "void *", "void *"]),
      endIteration: call("cmap_iter_finalize", ["uint64_t", "uint64_t"]),
    };
  } catch (error) {
    throw new LibraryMissing(
      `corosync's library libcmap.so.4 cannot be used: ${error instanceof Error ? error.message : error}`,
    );
  }
}

/** Keys and values as corosync-cmapctl writes them. */
export type Entries = [key: string, value: string][];

/**
 * Returns a function that calls `read` with connections to corosync's cmap databases, which stay open between calls.
 * Calls must not overlap, and wait for as long as corosync is unresponsive.
 * @throws CorosyncError, LibraryMissing. The next call reconnects.
 */
export function overMaps<T>(read: (maps: Maps) => Promise<T>): () => Promise<T> {
  let maps: Maps | undefined;
  return async () => {
    try {
      maps ??= await Maps.open();
      return await read(maps);
    } catch (error) {
      const broken = maps;
      maps = undefined;
      await broken?.close();
      throw error;
    }
  };
}

/** Connections to corosync's two key-value databases (cmap): its configuration and its statistics. */
export class Maps {
  readonly #library: Bindings;
  readonly #config: bigint;
  readonly #statistics: bigint;
  #nodelist: { version: string | undefined; keys: string[] } | undefined;

  private constructor(library: Bindings, config: bigint, statistics: bigint) {
    this.#library = library;
    this.#config = config;
    this.#statistics = statistics;
  }

  static async open(): Promise<Maps> {
    const library = loadCmapLibrary();
    const config = await open(library, ICMAP);
    try {
      return new Maps(library, config, await open(library, STATISTICS));
    } catch (error) {
      await library.finalize(config);
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.#library.finalize(this.#config);
    await this.#library.finalize(this.#statistics);
  }

  /** Reads keys from the configuration map. Missing keys are omitted. */
  config(keys: readonly string[]): Promise<Entries> {
    return valuesOf(this.#library, this.#config, keys);
  }

  /** Reads keys from corosync's `stats` cmap. Missing keys are omitted. */
  statistics(keys: readonly string[]): Promise<Entries> {
    return valuesOf(this.#library, this.#statistics, keys);
  }

  /** Reads corosync's `nodelist.node.*` keys: the configured nodes and their addresses. */
  async nodelist(): Promise<Entries> {
    const [[, version] = []] = await this.config([VERSION]);
    // The node list's keys change only with the configuration version, so they are cached.
    if (this.#nodelist === undefined || this.#nodelist.version !== version)
      this.#nodelist = { version, keys: await keysBelow(this.#library, this.#config, "nodelist.node.") };
    return this.config(this.#nodelist.keys);
  }
}

/** The ids of all nodes, and the numbers of all links, in the node list of the configuration. */
export function topologyOf(nodelist: Entries): { readonly ids: string[]; readonly links: number[] } {
  return {
    ids: nodelist.filter(([key]) => /^nodelist\.node\.\d+\.nodeid$/.test(key)).map(([, id]) => id),
    links: Array.from({ length: LINKS }, (_, link) => link).filter((link) =>
      nodelist.some(([key]) => key.endsWith(`.ring${link}_addr`)),
    ),
  };
}

async function open(library: Bindings, which: number): Promise<bigint> {
  const handle = Buffer.alloc(8);
  check("cmap_initialize_map", await library.initialize(handle, which));
  return handle.readBigUInt64LE();
}

async function keysBelow(library: Bindings, map: bigint, prefix: string): Promise<string[]> {
  const handle = Buffer.alloc(8);
  check("cmap_iter_init", await library.iterate(map, prefix, handle));
  const iteration = handle.readBigUInt64LE();
  const keys: string[] = [];
  const [key, length, type] = [Buffer.alloc(KEY_BYTES), Buffer.alloc(8), Buffer.alloc(4)];
  try {
    for (;;) {
      const result = await library.next(map, iteration, key, length, type);
      if (result === NO_MORE) return keys;
      check("cmap_iter_next", result);
      keys.push(text(key));
    }
  } finally {
    await library.endIteration(map, iteration);
  }
}

/** Reads cmap keys, omitting missing ones, and formats their values as corosync-cmapctl does. */
async function valuesOf(library: Bindings, map: bigint, keys: readonly string[]): Promise<Entries> {
  const entries: Entries = [];
  const [value, length, type] = [Buffer.alloc(VALUE_BYTES), Buffer.alloc(8), Buffer.alloc(4)];
  for (const key of keys) {
    length.writeBigUInt64LE(BigInt(VALUE_BYTES));
    const result = await library.get(map, key, value, length, type);
    if (result === NOT_THERE) continue;
    check(`cmap_get ${key}`, result);
    const kind = type.readInt32LE();
    const number = NUMBERS[kind]?.(value);
    if (number !== undefined) entries.push([key, String(number)]);
    else if (kind === STRING) entries.push([key, text(value)]);
  }
  return entries;
}

function text(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return bytes.toString("utf8", 0, end === -1 ? bytes.length : end);
}

function check(call: string, result: number): void {
  if (result !== OK) throw new CorosyncError(`${call}: error ${result}`);
}
