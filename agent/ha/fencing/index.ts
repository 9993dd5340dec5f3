/**
 * Operates the fence devices of other hosts: polls them, and powers a host off when the CRM orders it. A host counts as
 * off only when all its devices with the same `level` confirm it. Credentials never appear in messages.
 */
export { Fencing } from "./fencing.ts";
