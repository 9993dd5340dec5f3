/** A map of Proxmox VE settings that tracks which keys the import has read, so it can warn of all others. Pure. */
import { type Notices, quoted, type SourceLocation } from "../manifests.ts";

export interface Entry {
  readonly key: string;
  readonly value: string;
  readonly line: number;
}

/**
 * Configures the warnings about Proxmox VE settings that were not imported. Example keys of both maps: `net` matches
 * `net0`, `net1` and so on; `net.mtu` matches their option `mtu`; `.mtu` matches that option in any setting.
 */
export interface Leftovers {
  /** The advice to print for each unsupported setting. */
  readonly advice: Readonly<Record<string, string>>;
  /** Proxmox VE's default values. An unsupported setting that has its default causes no warning. */
  readonly defaults?: Readonly<Record<string, string>>;
}

const [YES, NO] = [/^(1|on|yes|true)$/i, /^(0|off|no|false)$/i];

export class Settings {
  readonly place: SourceLocation;
  readonly #notices: Notices;
  readonly #entries = new Map<string, Entry>();
  readonly #read = new Set<string>();
  readonly #children = new Map<string, Settings>();
  /** For the options within one setting, such as `size=8G` in `scsi0`, the key of that setting. */
  readonly #parent: string | undefined;

  constructor(place: SourceLocation, entries: readonly Entry[], notices: Notices, parent?: string) {
    this.place = place;
    this.#notices = notices;
    this.#parent = parent;
    for (const entry of entries) {
      const before = this.#entries.get(entry.key);
      if (before !== undefined && before.value !== entry.value)
        this.note(entry.key, `is set again on line ${entry.line}, and that value counts; remove one of them`);
      this.#entries.set(entry.key, entry);
    }
    this.#read.clear();
  }

  /** The matching keys in natural order: `scsi2` before `scsi10`. */
  keys(pattern: RegExp): string[] {
    return [...this.#entries.keys()].filter((key) => pattern.test(key)).sort(naturally);
  }

  text(key: string): string | undefined {
    this.#read.add(key);
    return this.#entries.get(key)?.value;
  }

  /** Reads a list separated by commas, semicolons or spaces, without duplicates. */
  list(key: string): string[] {
    return [...new Set(this.text(key)?.match(/[^\s,;]+/g))];
  }

  /** Reads a boolean. A key without a value is true. */
  flag(key: string): boolean | undefined {
    const text = this.valid(key, (value) => value === "" || YES.test(value) || NO.test(value), "0 or 1");
    return text === undefined ? undefined : !NO.test(text);
  }

  /** Reads an integer setting. A value outside the bounds is clamped, with a warning to the user. */
  integer(key: string, least: number, most: number): number | undefined {
    const text = this.valid(key, (value) => /^-?[0-9]+$/.test(value), "a whole number");
    if (text === undefined) return undefined;
    const value = Math.min(Math.max(Number(text), least), most);
    if (value !== Number(text))
      this.note(key, `${quoted(text)} becomes ${value}, the nearest value that Quorate allows`);
    return value;
  }

  decimal(key: string): number | undefined {
    const text = this.valid(key, (value) => /^[0-9]{1,12}(\.[0-9]*)?$|^\.[0-9]+$/.test(value), "a number");
    return text === undefined ? undefined : Number(text);
  }

  choice<T>(key: string, choices: Readonly<Record<string, T>>): T | undefined {
    const text = this.valid(key, (value) => Object.hasOwn(choices, value), `one of ${Object.keys(choices).join(", ")}`);
    return text === undefined ? undefined : choices[text];
  }

  /** Reads a value, or adds a notice if it is invalid. @param wanted describes a valid value, such as "a number" */
  valid(key: string, isValid: (text: string) => boolean, wanted: string): string | undefined {
    const text = this.text(key);
    if (text === undefined || isValid(text)) return text;
    this.note(key, `${quoted(text)} is not ${wanted}, and is left out; correct it, or set the field in the manifest`);
    return undefined;
  }

  /**
   * Parses a setting's comma-separated options, such as `local:vm-100-disk-0,size=8G`.
   * @param bare the key to give an option that has no `key=`, like the first one in the example
   */
  options(key: string, bare = ""): Settings {
    const known = this.#children.get(key);
    if (known !== undefined) return known;
    const { line = 1 } = this.#placeOf(key);
    const entries = (this.text(key) ?? "").split(",").flatMap((untrimmed) => {
      const option = untrimmed.trim();
      const [, name = bare || option, value = bare && option] = /^([\w-]+)=(.*)$/s.exec(option) ?? [];
      return option === "" ? [] : { key: name, value, line };
    });
    const child = new Settings(this.#placeOf(key), entries, this.#notices, key);
    this.#children.set(key, child);
    return child;
  }

  /** Skips these settings without the warning that they were not imported. */
  ignore(...keys: readonly string[]): void {
    for (const key of keys) this.#read.add(key);
  }

  /** Warns the user about one setting, in place of the generic warning that it was not imported. */
  note(key: string, text: string): void {
    this.#read.add(key);
    const name = [this.#parent, key.slice(0, 80)].filter(Boolean).join(" ");
    this.#notices.add(this.#placeOf(key), `${name}: ${text}`);
  }

  /** Skips all these settings, and warns once with `text` instead of once for each. */
  drop(text: string): void {
    this.ignore(...this.#entries.keys());
    this.#children.clear();
    this.say(text);
  }

  say(text: string): void {
    this.#notices.add(this.place, this.#parent === undefined ? text : `${this.#parent}: ${text}`);
  }

  /** Warns of each setting that the import has not read. Values are not shown, because they may be passwords. */
  finish(leftovers: Leftovers): void {
    for (const { key, value } of this.#entries.values()) {
      if (this.#read.has(key)) continue;
      const stem = (name: string) => name.replace(/[0-9]+$/, "");
      const names = this.#parent === undefined ? [key, stem(key)] : [`${stem(this.#parent)}.${key}`, `.${key}`];
      const find = (table: Leftovers["advice"] = {}) => table[names.find((name) => Object.hasOwn(table, name)) ?? ""];
      if (find(leftovers.defaults) === value) continue;
      this.note(
        key,
        `not taken over; ${find(leftovers.advice) ?? "Quorate has no such setting, so check that you can do without it"}`,
      );
    }
    for (const child of this.#children.values()) child.finish(leftovers);
  }

  #placeOf(key: string): SourceLocation {
    const line = this.#entries.get(key)?.line;
    return line === undefined ? this.place : { file: this.place.file, line };
  }
}

const naturally = new Intl.Collator("en", { numeric: true }).compare;
