/**
 * Polls the fence devices of other hosts, and powers a host off when the CRM orders it. A host's devices are grouped by
 * `level`, and it counts as off when all devices of one group confirm that. Credentials never appear in messages.
 */
export { Fencing } from "./fencing.ts";
