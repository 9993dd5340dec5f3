/** Compares two resourceVersions of one etcd. They are numbers that only grow, unless etcd is restored. */
export function isEarlierVersion(resourceVersion: string | undefined, than: string | undefined): boolean {
  const isNumber = /^\d+$/;
  if (resourceVersion === undefined || than === undefined) return false;
  return isNumber.test(resourceVersion) && isNumber.test(than) && BigInt(resourceVersion) < BigInt(than);
}

/** The smallest increase that counts as a restore with `--bump-revision`. No cluster writes as much between two lists. */
const BUMP = 100_000_000;

/** Whether etcd was restored between these resourceVersions: the later one is lower, or was bumped by the restore. */
export function isAfterRestore(later: string | undefined, earlier: string | undefined): boolean {
  return isEarlierVersion(later, earlier) || Number(later) - Number(earlier) >= BUMP;
}
