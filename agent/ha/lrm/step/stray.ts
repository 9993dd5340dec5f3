/** The HAResource status of a stray: a guest that runs here although it belongs to another node. */
export interface StrayFact {
  readonly state?: string;
  readonly node?: string;
  readonly target?: string;
  readonly command?: string;
  readonly result?: {
    readonly uid: string;
    readonly outcome: string;
    readonly nodeName?: string;
    readonly armed?: boolean;
  };
}

/**
 * For a guest that runs here, the other node that certainly runs it too: that node has reported success for the guest's
 * current command, with its watchdog armed. Only then is the local process known to be a duplicate.
 */
export function runsForCertainOn(
  here: string,
  { state, node, target, command, result }: StrayFact,
): string | undefined {
  if (state !== "Started" || node === undefined || node === here || target === here || command === undefined)
    return undefined;
  const answered =
    result?.uid === command && result.nodeName === node && result.outcome === "Ok" && result.armed === true;
  return answered ? node : undefined;
}
