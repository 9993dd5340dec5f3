import type { Conf } from "./read-conf.ts";

/** A structured view of a corosync.conf. Omitted settings have corosync 3.1's default, or are absent if it has none. */
export interface ConfDescription {
  readonly clusterName?: string;
  readonly configVersion?: number;
  /** Corosync's network transport: `knet`, `udpu` or `udp`. */
  readonly transport: string;
  /** How corosync spreads traffic over several links (`totem.link_mode`): `passive`, `active` or `rr`. */
  readonly linkMode: string;
  readonly crypto: ConfCrypto;
  readonly tokenMilliseconds: number;
  /** Added to corosync's token timeout for each node beyond two. */
  readonly tokenCoefficientMilliseconds: number;
  /** Corosync runs with real-time scheduling. */
  readonly realtime: boolean;
  /** The links, sorted by number. */
  readonly links: readonly ConfLink[];
  /** The nodes, in the order of the file. */
  readonly nodes: readonly ConfNode[];
  readonly quorum: ConfQuorum;
  readonly qdevice?: ConfQDevice;
  /** The settings of the section `logging`, without its prefix. */
  readonly logging: Readonly<Record<string, string>>;
  /** The settings that Quorate does not interpret, by the names that `corosync-cmapctl` shows. */
  readonly unknown: Readonly<Record<string, string>>;
}

export interface ConfCrypto {
  /** The cipher of corosync's traffic. With `none`, it is unencrypted, and any host of the network can join. */
  readonly cipher: string;
  readonly hash: string;
  /** The path of corosync's authentication key, if it is not /etc/corosync/authkey. */
  readonly keyFile?: string;
  /** Corosync's authentication key is embedded in corosync.conf, as `totem.key`. The key itself is not exposed. */
  readonly keyInConf?: true;
}

export interface ConfLink {
  readonly number: number;
  readonly priority: number;
  /** The link's UDP port. */
  readonly port: number;
  /** The address or network that corosync binds to (`bindnetaddr`), in configurations without a node list. */
  readonly network?: string;
  readonly multicastAddress?: string;
  readonly pingIntervalMilliseconds?: number;
  readonly pingTimeoutMilliseconds?: number;
  readonly pingPrecision?: number;
}

export interface ConfNode {
  readonly name?: string;
  readonly nodeId?: number;
  readonly votes: number;
  /** The node's IP address or host name on each corosync link. */
  readonly addresses: readonly { readonly link: number; readonly address: string }[];
}

export interface ConfQuorum {
  /** The quorum provider. Without one, every host acts as if it were alone. */
  readonly provider?: string;
  readonly expectedVotes?: number;
  readonly twoNode: boolean;
  readonly waitForAll: boolean;
  readonly autoTieBreaker: boolean;
  readonly lastManStanding: boolean;
}

export interface ConfQDevice {
  readonly model?: string;
  readonly votes?: number;
  readonly host?: string;
  readonly port: number;
  readonly algorithm?: string;
  readonly tieBreaker: string;
  readonly tls: string;
  readonly timeoutMilliseconds: number;
  readonly syncTimeoutMilliseconds: number;
}

const FIRST_PORT = 5405;

export function describeConf({ settings }: Pick<Conf, "settings">): ConfDescription {
  const reading = new Reading(settings);
  const { text, number } = reading;
  const nodes = nodesOf(reading);
  const qdevice = qdeviceOf(reading);
  const description = {
    ...present("clusterName", text("totem.cluster_name")),
    ...present("configVersion", number("totem.config_version")),
    transport: text("totem.transport") ?? "knet",
    linkMode: text("totem.link_mode") ?? "passive",
    crypto: cryptoOf(reading),
    // Corosync treats a token timeout of 0 as unset.
    tokenMilliseconds: number("totem.token") || 3000,
    tokenCoefficientMilliseconds: number("totem.token_coefficient") ?? 650,
    realtime: text("system.sched_rr") !== "no",
    links: linksOf(reading, nodes),
    nodes,
    quorum: quorumOf(reading),
    ...present("qdevice", qdevice),
    logging: Object.fromEntries(reading.all(/^logging\.([a-z_]+)$/).map(({ name, value }) => [name, value])),
  };
  if (settings.get("totem.version") === "2") text("totem.version");
  return { ...description, unknown: reading.rest() };
}

/**
 * Whether this is the packaged example configuration, with which Debian starts corosync. It has a stock cluster name,
 * no version and only loopback addresses.
 */
export function isExample({ clusterName = "", configVersion, nodes, links }: ConfDescription): boolean {
  const addresses = [
    ...nodes.flatMap((node) => node.addresses.map(({ address }) => address)),
    ...links.flatMap(({ network }) => network ?? []),
  ];
  return (
    ["debian", "ExampleCluster"].includes(clusterName) &&
    configVersion === undefined &&
    addresses.every((address) => /^(127\.|::1$)/.test(address))
  );
}

/** Tracks which settings have been read, so that the rest can be reported as unknown. */
class Reading {
  readonly #settings: ReadonlyMap<string, string>;
  readonly #left: Map<string, string>;

  constructor(settings: ReadonlyMap<string, string>) {
    this.#settings = settings;
    this.#left = new Map(settings);
  }

  readonly text = (path: string): string | undefined => {
    this.#left.delete(path);
    return this.#settings.get(path);
  };

  readonly number = (path: string): number | undefined => {
    const value = this.#settings.get(path);
    // Corosync accepts text for some numeric settings. Such a setting is reported in `ConfDescription.unknown`.
    if (value === undefined || !/^\d+$/.test(value)) return undefined;
    this.#left.delete(path);
    return Number(value);
  };

  /** Reads all settings whose path matches. The pattern's first group becomes `name`. */
  all(pattern: RegExp): { name: string; value: string }[] {
    return [...this.#settings].flatMap(([path, value]) => {
      const name = pattern.exec(path)?.[1];
      if (name === undefined) return [];
      this.#left.delete(path);
      return [{ name, value }];
    });
  }

  has(prefix: string): boolean {
    return [...this.#settings.keys()].some((path) => path.startsWith(prefix));
  }

  /** The distinct indexes N in the keys `<path>.N.*`, in ascending order. */
  numbersAfter(path: string): number[] {
    const numbers = [...this.#settings.keys()].flatMap((each) => {
      const [, number] = each.startsWith(`${path}.`) ? (/^\.(\d+)\./.exec(each.slice(path.length)) ?? []) : [];
      return number === undefined ? [] : [Number(number)];
    });
    return [...new Set(numbers)].sort((a, b) => a - b);
  }

  rest(): Record<string, string> {
    return Object.fromEntries([...this.#left].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}

function cryptoOf({ text }: Reading): ConfCrypto {
  const isSecured = text("totem.secauth") === "on";
  const keyFile = text("totem.keyfile");
  return {
    cipher: text("totem.crypto_cipher") ?? (isSecured ? "aes256" : "none"),
    hash: text("totem.crypto_hash") ?? (isSecured ? "sha256" : "none"),
    ...present("keyFile", keyFile),
    ...(text("totem.key") === undefined ? {} : { keyInConf: true }),
  };
}

function nodesOf(reading: Reading): ConfNode[] {
  const { text, number } = reading;
  const numbers = reading.numbersAfter("nodelist.node");
  const nodes = numbers.map((index): ConfNode => {
    const node = `nodelist.node.${index}`;
    const addresses = reading
      .all(new RegExp(`^nodelist\\.node\\.${index}\\.ring(\\d+)_addr$`))
      .map(({ name, value }) => ({ link: Number(name), address: value }))
      .sort((a, b) => a.link - b.link);
    return {
      ...present("name", text(`${node}.name`)),
      ...present("nodeId", number(`${node}.nodeid`)),
      votes: number(`${node}.quorum_votes`) ?? 1,
      addresses,
    };
  });
  if (nodes.length > 0) return nodes;
  // Corosync numbers `member` entries in reverse file order.
  const members = reading.all(/^totem\.interface\.0\.member\.(\d+)$/).sort((a, b) => Number(b.name) - Number(a.name));
  return members.map(({ value }) => ({ votes: 1, addresses: [{ link: 0, address: value }] }));
}

/** The links that have an `interface` section, or for which a node has an address. */
function linksOf(reading: Reading, nodes: readonly ConfNode[]): ConfLink[] {
  const { text, number } = reading;
  const withAddress = nodes.flatMap(({ addresses }) => addresses.map(({ link }) => link));
  return [...new Set([...reading.numbersAfter("totem.interface"), ...withAddress])]
    .sort((a, b) => a - b)
    .map((link) => {
      const of = (name: string) => `totem.interface.${link}.${name}`;
      return {
        number: link,
        priority: number(of("knet_link_priority")) ?? 1,
        port: number(of("mcastport")) ?? FIRST_PORT + link,
        ...present("network", text(of("bindnetaddr"))),
        ...present("multicastAddress", text(of("mcastaddr"))),
        ...present("pingIntervalMilliseconds", number(of("knet_ping_interval"))),
        ...present("pingTimeoutMilliseconds", number(of("knet_ping_timeout"))),
        ...present("pingPrecision", number(of("knet_ping_precision"))),
      };
    });
}

function quorumOf({ text, number }: Reading): ConfQuorum {
  const isOn = (name: string) => number(`quorum.${name}`) === 1;
  const twoNode = isOn("two_node");
  return {
    ...present("provider", text("quorum.provider")),
    ...present("expectedVotes", number("quorum.expected_votes")),
    twoNode,
    // `two_node` enables `wait_for_all` by default.
    waitForAll: (number("quorum.wait_for_all") ?? Number(twoNode)) === 1,
    autoTieBreaker: isOn("auto_tie_breaker"),
    lastManStanding: isOn("last_man_standing"),
  };
}

function qdeviceOf(reading: Reading): ConfQDevice | undefined {
  if (!reading.has("quorum.device.")) return undefined;
  const { text, number } = reading;
  const net = "quorum.device.net";
  return {
    ...present("model", text("quorum.device.model")),
    ...present("votes", number("quorum.device.votes")),
    ...present("host", text(`${net}.host`)),
    port: number(`${net}.port`) ?? 5403,
    ...present("algorithm", text(`${net}.algorithm`)),
    tieBreaker: text(`${net}.tie_breaker`) ?? "lowest",
    tls: text(`${net}.tls`) ?? "on",
    timeoutMilliseconds: number("quorum.device.timeout") ?? 10_000,
    syncTimeoutMilliseconds: number("quorum.device.sync_timeout") ?? 30_000,
  };
}

function present<K extends string, V>(key: K, value: V | undefined): { [key in K]?: V } {
  return value === undefined ? {} : ({ [key]: value } as { [key in K]?: V });
}
