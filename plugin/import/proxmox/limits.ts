/** Converts a Proxmox VE guest's disk and network rate limits, and its CPU weight. Pure. */
import type { Settings } from "./settings.ts";

const MAX_IOPS = 100_000_000;

export function diskLimitsOf(options: Settings): object | undefined {
  const iops = (key: string) => options.integer(key, 0, MAX_IOPS) || undefined;
  const [bandwidth, total] = [bandwidthOf(options, "mbps"), iops("iops")];
  // QEMU cannot combine a disk's total I/O limit with read and write limits. If both are set, import only the total.
  const limits = {
    ...(bandwidth
      ? { bandwidth }
      : { readBandwidth: bandwidthOf(options, "mbps_rd"), writeBandwidth: bandwidthOf(options, "mbps_wr") }),
    ...(total ? { iops: total } : { readIops: iops("iops_rd"), writeIops: iops("iops_wr") }),
  };
  return Object.values(limits).some(Boolean) ? limits : undefined;
}

export function cardLimitsOf(card: Settings): object | undefined {
  const bandwidth = bandwidthOf(card, "rate");
  return bandwidth === undefined ? undefined : { bandwidth };
}

export function cpuWeightOf(settings: Settings): number | undefined {
  return settings.text("cpuunits") === "0" ? undefined : settings.integer("cpuunits", 1, 10_000);
}

/** Converts a limit in megabytes per second to a `bandwidth` quantity. 0 means no limit. */
function bandwidthOf(options: Settings, key: string): string | undefined {
  const megabytes = options.decimal(key);
  if (!megabytes) return undefined;
  const kilobytes = Math.min(Math.max(Math.round(megabytes * 1000), 100), 1e9);
  const quantity = kilobytes % 1000 === 0 ? `${kilobytes / 1000}M` : `${kilobytes}k`;
  if (megabytes < 0.1 || megabytes > 1e6)
    options.note(key, `becomes ${quantity}, the nearest limit that Quorate allows`);
  return quantity;
}
