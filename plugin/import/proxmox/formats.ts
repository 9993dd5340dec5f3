/** Lenient parsers for the file formats in /etc/pve, as the Proxmox VE manual describes them. Pure. */
import { decodeText } from "../../../lib/text.ts";
import type { Notices, SourceLocation } from "../manifests.ts";
import { type Entry, Settings } from "./settings.ts";

/** A parsed file of `key: value` lines, such as a guest's configuration or datacenter.cfg. */
export interface KeyFile {
  readonly settings: Settings;
  /** The file's description, which Proxmox VE stores as percent-encoded comments before the first section. */
  readonly notes: string;
  /** The lines `lxc.*` of a container, whose keys may repeat. */
  readonly raw: readonly Entry[];
  /** The `[name]` sections of a guest's configuration, such as its snapshots and pending changes. */
  readonly sections: readonly { readonly name: string; readonly place: SourceLocation; readonly entries: Entry[] }[];
}

export function parseKeyFile(file: string, text: string, notices: Notices): KeyFile {
  const [entries, raw]: [Entry[], Entry[]] = [[], []];
  const comments: string[] = [];
  const sections: KeyFile["sections"][number][] = [];
  for (const { line, content } of linesOf(text)) {
    const section = sections.at(-1);
    const [, name] = /^\[(.+)\]$/.exec(content) ?? [];
    const [, key, value = ""] =
      /^([a-z][\w-]*)\s*:(.*)$/is.exec(content) ?? /^(lxc\.[\w.-]+)\s*[:=](.*)$/s.exec(content) ?? [];
    if (content.startsWith("#")) {
      if (section === undefined) comments.push(percentDecoded(content.slice(1)));
    } else if (name !== undefined) sections.push({ name, place: { file, line }, entries: [] });
    else if (key === undefined) notices.add({ file, line }, 'not a line "key: value", and is left out; correct it');
    else (section?.entries ?? (key.startsWith("lxc.") ? raw : entries)).push({ key, value: value.trim(), line });
  }
  return { settings: new Settings({ file }, entries, notices), notes: comments.join("\n"), raw, sections };
}

/** One entry of a Proxmox VE file such as storage.cfg: a header `type: id`, with lines `key value` below it. */
export interface Section {
  readonly type: string;
  readonly id: string;
  readonly settings: Settings;
}

/** Parses a file of `type: id` sections. If an id repeats, the last section wins. */
export function parseSections(file: string, text: string | undefined, notices: Notices): Section[] {
  const found = new Map<string, { type: string; id: string; line: number; entries: Entry[] }>();
  let entries: Entry[] | undefined;
  for (const { line, content } of linesOf(text ?? "")) {
    if (content.startsWith("#")) continue;
    // Recognize a section header by its `type: id` form. Indentation is unreliable, as pasting a file can lose it.
    const [, type, id = ""] = /^([a-z][\w-]*):\s*(\S+)$/i.exec(content) ?? [];
    const [, key, value = ""] = /^([a-z][\w-]*)(?:\s(.*))?$/is.exec(content) ?? [];
    if (type !== undefined) {
      const before = found.get(id);
      if (before !== undefined)
        notices.add({ file, line: before.line }, `${id} is defined again on line ${line}, and that counts; remove one`);
      entries = [];
      found.set(id, { type, id, line, entries });
    } else if (key !== undefined && entries !== undefined) entries.push({ key, value: value.trim(), line });
    else {
      notices.add({ file, line }, 'neither "type: id" nor a setting below one, and is left out; correct it');
      // After a malformed section header, skip its settings, so that they are not added to the previous section.
      if (/^\S+:/.test(content)) entries = undefined;
    }
  }
  return [...found.values()].map(({ line, entries, ...header }) => ({
    ...header,
    settings: new Settings({ file, line }, entries, notices),
  }));
}

/** The non-empty lines, trimmed, with their line numbers. */
export function linesOf(text: string): { line: number; content: string }[] {
  return text
    .split("\n")
    .flatMap((content, index) => (content.trim() === "" ? [] : { line: index + 1, content: content.trim() }));
}

/** Decodes `%XX` escapes, leaving any other percent sign as it is. */
export function percentDecoded(text: string): string {
  return text.replaceAll(/(?:%[0-9a-f]{2})+/gi, (run) => decodeText(Buffer.from(run.replaceAll("%", ""), "hex")));
}

/** Parses a size with a binary unit, such as `32G`. Undefined if it is invalid. */
export function bytesOfSize(text: string | undefined): number | undefined {
  const [, number, unit = ""] = /^([0-9]{1,16}(?:\.[0-9]{1,16})?)([KMGT])?(?:i?B)?$/i.exec(text ?? "") ?? [];
  return number === undefined
    ? undefined
    : Number(number) * 1024 ** ["", "K", "M", "G", "T"].indexOf(unit.toUpperCase());
}
