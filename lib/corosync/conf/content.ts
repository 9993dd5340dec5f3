/** The settings whose values corosync validates while parsing its file. It treats all others as strings. */
export type Kind =
  | "other"
  | "totem"
  | "interface"
  | "member"
  | "node"
  | "quorum"
  | "quorum.device"
  | "system"
  | "uidgid"
  | "logger_subsys"
  | "logging_daemon"
  | "resources"
  | "resources.system";

const KINDS: Readonly<Record<string, Kind>> = {
  totem: "totem",
  "totem.interface": "interface",
  "totem.interface.member": "member",
  nodelist: "other",
  "nodelist.node": "node",
  quorum: "quorum",
  "quorum.device": "quorum.device",
  system: "system",
  uidgid: "uidgid",
  "logging.logger_subsys": "logger_subsys",
  "logging.logging_daemon": "logging_daemon",
  resources: "resources",
  "resources.system": "resources.system",
  "resources.system.memory_used": "resources.system",
  "resources.process": "resources.system",
  "resources.process.memory_used": "resources.system",
};

/** The kind of the corosync.conf section at a path such as `totem.interface`; undefined for an unknown section. */
export function kindOf(path: string): Kind | undefined {
  return own(KINDS, path);
}

/** `table[name]` without inherited properties, because a name in corosync.conf could be `constructor`. */
export function own<T>(table: Readonly<Record<string, T>> | undefined, name: string): T | undefined {
  return table !== undefined && Object.hasOwn(table, name) ? table[name] : undefined;
}

export type Range = "u8" | "u16" | "u32" | "i32" | "u64";

const RANGES: Readonly<Record<Range, readonly [bigint, bigint]>> = {
  u8: [0n, 2n ** 8n - 1n],
  u16: [0n, 2n ** 16n - 1n],
  u32: [0n, 2n ** 32n - 1n],
  i32: [-(2n ** 31n), 2n ** 31n - 1n],
  u64: [0n, 2n ** 64n - 1n],
};

interface Content {
  readonly numbers?: Readonly<Record<string, Range>>;
  readonly words?: Readonly<Record<string, readonly string[]>>;
}

function numbers(range: Range, path: string, names: string): Record<string, Range> {
  return Object.fromEntries(names.split(" ").map((name) => [`${path}${name}`, range]));
}

export const CONTENT: Partial<Readonly<Record<Kind, Content>>> = {
  totem: {
    numbers: {
      ...numbers(
        "u32",
        "totem.",
        "version nodeid threads token token_coefficient token_retransmit token_warning hold token_retransmits_before_loss_const join " +
          "send_join consensus merge downcheck fail_recv_const seqno_unchanged_const rrp_token_expired_timeout rrp_problem_count_timeout " +
          "rrp_problem_count_threshold rrp_problem_count_mcast_threshold rrp_autorecovery_check_timeout heartbeat_failures_allowed " +
          "max_network_delay window_size max_messages miss_count_const knet_pmtud_interval knet_mtu knet_compression_threshold netmtu",
      ),
      "totem.knet_compression_level": "i32",
      "totem.config_version": "u64",
    },
    words: {
      "totem.ip_version": ["ipv4", "ipv6", "ipv6-4", "ipv4-6"],
      "totem.crypto_model": ["nss", "openssl", "gcrypt"],
      "totem.crypto_cipher": ["none", "aes256", "aes192", "aes128"],
      "totem.crypto_hash": ["none", "md5", "sha1", "sha256", "sha384", "sha512"],
      "totem.knet_compression_model": ["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
    },
  },
  quorum: {
    numbers: {
      ...numbers("u32", "quorum.", "expected_votes votes last_man_standing_window leaving_timeout"),
      ...numbers(
        "u8",
        "quorum.",
        "two_node expected_votes_tracking allow_downscale wait_for_all auto_tie_breaker last_man_standing",
      ),
    },
  },
  "quorum.device": {
    numbers: { ...numbers("u32", "quorum.device.", "timeout sync_timeout votes"), "quorum.device.master_wins": "u8" },
  },
  node: { numbers: numbers("u32", "", "nodeid quorum_votes") },
  system: {
    words: {
      "system.qb_ipc_type": ["native", "shm", "socket"],
      "system.sched_rr": ["yes", "no"],
      "system.move_to_root_cgroup": ["yes", "no", "auto"],
      "system.allow_knet_handle_fallback": ["yes", "no"],
    },
  },
  resources: { numbers: { watchdog_timeout: "u32" } },
  "resources.system": { numbers: { poll_period: "u64" } },
};

/** Parses a number as corosync does. @returns its normalized text, or why corosync rejects it */
export function problemOfNumber(path: string, text: string, range: Range): { text: string } | { problem: string } {
  const [least, most] = RANGES[range];
  const [, sign, digits] = /^[\v\f\r]*([+-]?)(\d+)$/.exec(text) ?? [];
  const size = BigInt(digits ?? "-1");
  const isBack = sign === "-" && range === "u64" && size > 0n && size <= most;
  // In corosync, a negative value wraps around for unsigned 64-bit settings.
  const number = isBack ? most + 1n - size : sign === "-" ? -size : size;
  if (digits !== undefined && number >= least && number <= most) return { text: String(number) };
  return { problem: `${path} is ${JSON.stringify(text)}, not a whole number from ${least} to ${most}` };
}
