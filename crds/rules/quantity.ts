/**
 * Quantities as Kubernetes writes them ("2Gi", "512Mi", "1500M"), for fields of memory and size.
 */
import { QuorateError } from "../../lib/errors.ts";

const factors: Record<string, number> = {
  "": 1,
  k: 1e3,
  M: 1e6,
  G: 1e9,
  T: 1e12,
  P: 1e15,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
  Ti: 2 ** 40,
  Pi: 2 ** 50,
};

/**
 * Converts a Kubernetes quantity to bytes, for example "2Gi" to 2147483648.
 * @throws QuorateError InvalidQuantity if it is malformed, or the result is not a safe integer
 */
export function bytesOf(quantity: string): number {
  const match = /^([0-9]+)([kMGTP]|[KMGTP]i)?$/.exec(quantity);
  const factor = factors[match?.[2] ?? ""];
  const bytes = match === null || factor === undefined ? Number.NaN : Number(match[1]) * factor;
  if (!Number.isSafeInteger(bytes)) {
    throw new QuorateError(
      "InvalidQuantity",
      `"${quantity}" is not a whole number of bytes; write it as in 512Mi or 2Gi`,
    );
  }
  return bytes;
}

/** A volume's size in bytes, rounded up to whole 512-byte sectors. */
export function volumeBytes(quantity: string): number {
  return Math.ceil(bytesOf(quantity) / 512) * 512;
}
