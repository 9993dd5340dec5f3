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
 * Checks whether a guest's process on this node is certainly a duplicate.
 * @returns the guest's proper node, if that node has reported a successful start with its watchdog armed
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
