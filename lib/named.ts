/**
 * Reads an own entry of a record by a name that users chose. Plain `record[name]` would also find inherited properties:
 * a guest may be called `constructor`.
 */
export function named<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined;
}
