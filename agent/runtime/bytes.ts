const GIB = 1024 ** 3;

/** A size for a message, rounded up: `3 MiB`, `1.5 GiB`. */
export function inUnits(bytes: number): string {
  return bytes < GIB ? `${Math.ceil(bytes / 1024 ** 2)} MiB` : `${Math.ceil((bytes / GIB) * 10) / 10} GiB`;
}
