/** Builds corosync's key-value store (cmap) from corosync.conf, like corosync 3.1's `exec/coroparse.c`. */
import { CONTENT, type Kind, kindOf, own, problemOfNumber, type Range } from "./content.ts";

/** The numeric settings of an `interface` section. Corosync stores them by link number, not by section order. */
const OF_LINK: Readonly<Record<string, Range>> = {
  linknumber: "u8",
  mcastport: "u16",
  ttl: "u8",
  knet_link_priority: "u8",
  knet_ping_interval: "u32",
  knet_ping_timeout: "u32",
  knet_ping_precision: "u32",
  knet_pong_count: "u32",
};
const LONGEST_NAME = 254;
const TEXTS_OF_LINK = ["bindnetaddr", "mcastaddr", "broadcast", "knet_transport"];

interface Open {
  readonly kind: Kind;
  readonly path: string;
  /** The section's settings, buffered until it ends, because their cmap keys contain its link number or logger name. */
  readonly own: Map<string, string>;
  readonly members: string[];
}

/** Builds corosync's key-value store (cmap) line by line. Methods return corosync's error for a line, if any. */
export class Cmap {
  readonly settings = new Map<string, string>();
  readonly #open: Open[] = [];
  #node = 0;

  begin(path: string): string | undefined {
    const parent = this.#open.at(-1);
    const kind = kindOf(path);
    if (path === "nodelist") this.#node = 0;
    // Like corosync, parse the settings in an unknown section by the rules of the enclosing section.
    if (kind === undefined) this.#open.push({ ...(parent ?? newSection("other")), path });
    else this.#open.push({ ...newSection(kind), path, members: kind === "member" ? (parent?.members ?? []) : [] });
    return undefined;
  }

  set(path: string, key: string, value: string): string | undefined {
    const section = this.#open.at(-1);
    if (section === undefined) return this.#store(path, value);
    const { kind, own } = section;
    switch (kind) {
      case "interface":
        return this.#setOfLink(section, path, key, value);
      case "member":
        if (key !== "memberaddr") return `a member has a memberaddr and nothing else, not ${JSON.stringify(key)}`;
        section.members.push(value);
        return undefined;
      case "logger_subsys":
      case "logging_daemon":
        // Corosync keeps the first value of a repeated key in a logger section, but the last for the logger's name.
        if (!own.has(key) || key === "subsys" || (key === "name" && kind === "logging_daemon")) own.set(key, value);
        return undefined;
      case "uidgid":
        if (key !== "uid" && key !== "gid")
          return `uidgid has uid and gid and nothing else, not ${JSON.stringify(key)}`;
        if (value === "") return `${key} is empty`;
        return this.#store(`uidgid.config.${key}.${value}`, "1");
      case "node":
        return this.#setChecked(kind, key, `nodelist.node.${this.#node}.${key}`, value);
      case "resources":
      case "resources.system":
        return this.#setChecked(kind, key, path, value);
      default:
        return this.#setChecked(kind, path, path, value);
    }
  }

  end(): string | undefined {
    const section = this.#open.pop();
    if (section?.kind === "node") this.#node += 1;
    if (section?.kind === "interface") return this.#endLink(section);
    if (section?.kind !== "logger_subsys" && section?.kind !== "logging_daemon") return undefined;
    const problem = section.kind === "logger_subsys" ? this.#endSubsystem(section) : this.#endDaemon(section);
    if (problem !== undefined || kindOf(section.path) !== undefined) return problem;
    return `${section.path} is a section within a ${section.kind}, with which corosync crashes`;
  }

  #setChecked(kind: Kind, checked: string, path: string, value: string): string | undefined {
    const content = CONTENT[kind];
    const range = own(content?.numbers, checked);
    if (range !== undefined) {
      const number = problemOfNumber(path, value, range);
      return "problem" in number ? number.problem : this.#store(path, number.text);
    }
    const allowed = own(content?.words, checked);
    if (allowed !== undefined && !allowed.includes(value))
      return `${path} is ${JSON.stringify(value)}, not one of ${allowed.join(", ")}`;
    return this.#store(path, value);
  }

  #setOfLink({ own: settings }: Open, path: string, key: string, value: string): string | undefined {
    const range = path === `totem.interface.${key}` ? own(OF_LINK, key) : undefined;
    if (range !== undefined) {
      const number = problemOfNumber(path, value, range);
      if ("problem" in number) return number.problem;
      settings.set(key, number.text);
      return undefined;
    }
    if (path !== `totem.interface.${key}` || !TEXTS_OF_LINK.includes(key)) return this.#store(path, value);
    settings.set(key, value);
    return undefined;
  }

  #endLink({ own, members }: Open): string | undefined {
    const link = `totem.interface.${own.get("linknumber") ?? "0"}`;
    for (const [key, value] of own) {
      // Corosync stores a link's 32-bit settings as signed integers, and drops values that overflow.
      const isForgotten = OF_LINK[key] === "u32" && Number(value) >= 2 ** 31;
      if (key !== "linknumber" && !isForgotten) this.#store(`${link}.${key}`, value);
    }
    for (const [index, address] of members.toReversed().entries()) this.#store(`${link}.member.${index}`, address);
    return undefined;
  }

  #endSubsystem({ own }: Open): string | undefined {
    const name = own.get("subsys");
    if (name === undefined) return "logger_subsys has no subsys";
    return this.#storeAll(`logging.logger_subsys.${name}`, own);
  }

  #endDaemon({ own }: Open): string | undefined {
    const { name, subsys, ...others } = Object.fromEntries(own);
    if (name === undefined) return "logging_daemon has no name";
    const rest = new Map(Object.entries(others));
    if (name === "corosync")
      return subsys === undefined
        ? this.#storeAll("logging", rest)
        : this.#storeAll(`logging.logger_subsys.${subsys}`, rest.set("subsys", subsys));
    return subsys === undefined
      ? this.#storeAll(`logging.logging_daemon.${name}`, rest.set("name", name))
      : this.#storeAll(`logging.logging_daemon.${name}.${subsys}`, rest.set("subsys", subsys).set("name", name));
  }

  #storeAll(path: string, settings: ReadonlyMap<string, string>): string | undefined {
    for (const [key, value] of settings) {
      const problem = this.#store(`${path}.${key}`, value);
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  #store(path: string, value: string): string | undefined {
    if (!/^[A-Za-z0-9._/:-]{3,}$/.test(path))
      return `${JSON.stringify(path)} is no name of a setting: it has 3 or more letters, digits, or . _ - / :`;
    // Truncate an overlong setting name, as corosync does.
    this.settings.set(path.slice(0, LONGEST_NAME), value);
    return undefined;
  }
}

function newSection(kind: Kind): Open {
  return { kind, path: "", own: new Map(), members: [] };
}
