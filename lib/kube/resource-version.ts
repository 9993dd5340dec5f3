/** Compares two resourceVersions of one etcd. They are numbers that only grow, unless etcd is restored. */
export function isEarlierVersion(resourceVersion: string | undefined, than: string | undefined): boolean {
  const isNumber = /^\d+$/;
  if (resourceVersion === undefined || than === undefined) return false;
  return isNumber.test(resourceVersion) && isNumber.test(than) && BigInt(resourceVersion) < BigInt(than);
}
