/** Human-readable durations and sizes. Pure. */
import type { TransferProgress } from "../../crds/index.ts";

/**
 * How long ago an RFC 3339 time was, such as `41s`, `3m20s`, `5h`, `2d`; undefined for a missing or unreadable time.
 */
export function ageOf(time: string | undefined, nowMs: number): string | undefined {
  const atMs = Date.parse(time ?? "");
  return Number.isNaN(atMs) ? undefined : duration(nowMs - atMs);
}

/** Formats a duration in at most two units, such as `3m20s`. A negative value, from clock skew, becomes `0s`. */
export function duration(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  if (seconds < 120) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 10) return minutes * 60 === seconds ? `${minutes}m` : `${minutes}m${seconds % 60}s`;
  if (minutes < 180) return `${minutes}m`;
  const hours = Math.floor(minutes / 60);
  if (hours < 8) return minutes % 60 === 0 ? `${hours}h` : `${hours}h${minutes % 60}m`;
  return hours < 48 ? `${hours}h` : `${Math.floor(hours / 24)}d`;
}

/** Formats the time remaining until a timestamp, such as `in 4m`, or `due` if it has passed. */
export function until(time: string | undefined, nowMs: number): string | undefined {
  const atMs = Date.parse(time ?? "");
  if (Number.isNaN(atMs)) return undefined;
  return atMs <= nowMs ? "due" : `in ${duration(atMs - nowMs)}`;
}

/** Bytes in binary units with three digits at most: `512 B`, `1.5 GiB`. */
export function bytes(count: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let value = count;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${value < 10 && unit > 0 ? value.toFixed(1) : Math.round(value)} ${units[unit]}`;
}

/** Formats a transfer's progress: `34 % (1.2 GiB of 3.5 GiB), 110 MiB/s, 20s left`. */
export function progressText(progress: TransferProgress): string {
  const { bytes: sent = 0, total = 0, bytesPerSecond, etaSeconds } = progress;
  const share = total > 0 ? `${Math.floor((sent / total) * 100)} % (${bytes(sent)} of ${bytes(total)})` : bytes(sent);
  const rate = bytesPerSecond === undefined ? "" : `, ${bytes(bytesPerSecond)}/s`;
  const left = etaSeconds === undefined ? "" : `, ${duration(etaSeconds * 1000)} left`;
  return `${share}${rate}${left}`;
}
