/** When a guest has run for this long, its earlier crashes count against neither `maxRestarts` nor `maxRelocations`. */
export const STABLE_AFTER_MS = 300_000;
