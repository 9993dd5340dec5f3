/** Corosync settings, by the names that `corosync-cmapctl` shows, such as `totem.max_messages`. */
export type Tuning = Readonly<Record<string, string>>;

const matching = (pattern: RegExp) => (text: string) => pattern.test(text);
const count = matching(/^[1-9]\d{0,5}$/);
const amount = matching(/^(0|[1-9]\d{0,5})$/);
const onOrOff = matching(/^(on|off)$/);

/**
 * The corosync settings that an imported cluster may keep, by section, each with its validator. None of them names a
 * file or program, grants access, or affects vote counting or failure detection.
 */
export const TUNABLE = {
  totem: {
    ip_version: matching(/^ipv(4|6|4-6|6-4)$/),
    knet_compression_level: amount,
    knet_compression_model: matching(/^(none|zlib|lz4|lz4hc|lzo2|lzma|bzip2|zstd)$/),
    knet_compression_threshold: amount,
    knet_mtu: amount,
    knet_pmtud_interval: count,
    max_messages: count,
    miss_count_const: count,
    netmtu: count,
    window_size: count,
  },
  logging: {
    blackbox: onOrOff,
    fileline: onOrOff,
    function_name: onOrOff,
    syslog_facility: matching(/^(daemon|local[0-7])$/),
    syslog_priority: matching(/^(emerg|alert|crit|err|warning|notice|info)$/),
    timestamp: matching(/^(on|off|hires)$/),
  },
  system: {
    move_to_root_cgroup: matching(/^(yes|no|auto)$/),
    qb_ipc_type: matching(/^(native|shm|socket)$/),
  },
} as const;

/** Picks the corosync settings that an imported cluster may keep (see `TUNABLE`). Returns `{}` if there are none. */
export function tuningOf(settings: ReadonlyMap<string, string>): { tuning?: Tuning } {
  const found = Object.entries(TUNABLE).flatMap(([section, checks]) =>
    Object.entries(checks).flatMap(([key, fits]) => {
      const value = settings.get(`${section}.${key}`);
      return value !== undefined && fits(value) ? [[`${section}.${key}`, value] as const] : [];
    }),
  );
  return found.length === 0 ? {} : { tuning: Object.fromEntries(found) };
}
