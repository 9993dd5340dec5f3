/**
 * What the API declares and this version does not act on. Who sets it is warned when the object is written: the warning, the table of
 * docs/limits.md and the policies are made of this list, which grows shorter with each feature.
 */
export interface NotYet {
  readonly kind: "Guest";
  /** In the object; `[]` after a list stands for any of its entries. */
  readonly field: string;
  /** The only value that has no effect. Without it and `but`: any that is set. */
  readonly value?: string | boolean;
  /** The only value that is as if nothing were set. */
  readonly but?: string | number;
  /** What happens instead, as the end of a sentence that begins with the field. */
  readonly instead: string;
}

export const NOT_YET: readonly NotYet[] = [];

/** As a person writes it: `spec.fencing.mode: Hardware`. */
export function settingOf({ field, value }: NotYet): string {
  return value === undefined ? field : `${field}: ${value}`;
}
