/**
 * Uses the fence devices of other hosts: switches a lost host off when the CRM orders it, and makes sure before that
 * they answer.
 */
export { Fencing } from "./fencing.ts";
