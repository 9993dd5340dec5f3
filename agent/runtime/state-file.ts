import { QuorateError, type Reason } from "../../lib/errors.ts";
import { parseJson } from "../../lib/json.ts";
import type { Host } from "../host/index.ts";
import type { Schema } from "./schema.ts";

/**
 * What reading a damaged file does: return a substitute, or throw an error with this remedy. `{ use: undefined }`
 * treats the file as absent. Choose that only where its absence can neither start a guest twice nor lose data.
 */
type DamagePolicy<T> = { readonly use: T | undefined } | { readonly remedy: string; readonly reason?: Reason };

/** One kind of JSON file on the host. Fields that the schema does not name are kept: a later release may add some. */
export class StateFile<T> {
  readonly #schema: Schema<unknown>;
  readonly #onDamage: DamagePolicy<T>;

  /** @param schema must require only fields that every release has written */
  constructor(schema: Schema<unknown>, onDamage: DamagePolicy<T>) {
    this.#schema = schema;
    this.#onDamage = onDamage;
  }

  /** Reads the state file, if it exists. The `DamagePolicy` covers only invalid content: I/O errors always throw. */
  async read(host: Pick<Host, "readFile">, path: string): Promise<T | undefined> {
    const text = await host.readFile(path);
    if (text === undefined) return undefined;
    const { value, problem } = this.#parse(text.toString());
    if (problem === undefined) return value;
    if ("use" in this.#onDamage) return this.#onDamage.use;
    const { reason = "StateFileDamaged", remedy } = this.#onDamage;
    throw new QuorateError(reason, `${path} is damaged: ${problem}. ${remedy}`);
  }

  /** Reads the files `<namespace>.*.json` of a folder, in the order of their names. */
  async readAll(host: Pick<Host, "readFile" | "folders">, folder: string, namespace: string): Promise<T[]> {
    const values: T[] = [];
    for (const name of (await host.folders.list(folder)).sort()) {
      if (!name.startsWith(`${namespace}.`) || !name.endsWith(".json")) continue;
      const value = await this.read(host, `${folder}/${name}`);
      if (value !== undefined) values.push(value);
    }
    return values;
  }

  /** Replaces the file atomically. Outside /run it is on disk when this resolves. */
  async write(host: Pick<Host, "writeFileAtomic">, path: string, value: T): Promise<void> {
    const text = `${JSON.stringify(value)}\n`;
    const { problem } = this.#parse(text);
    if (problem !== undefined) throw new TypeError(`${path} would be unreadable: ${problem}`);
    await host.writeFileAtomic(path, text, { mode: 0o600, ...(path.startsWith("/run/") && { untilReset: true }) });
  }

  #parse(text: string): { value?: T; problem?: string | undefined } {
    const value = parseJson(text) as T | undefined;
    // Omit the JSON parser's message: it quotes the file's content, which may be a private key.
    if (value === undefined) return { problem: "it is not JSON" };
    const field = this.#schema.invalidField(value);
    return field === undefined ? { value } : { problem: `${field || "its content"} is missing or invalid` };
  }
}
