import type { Guest, GuestSpec } from "../types.ts";
import { placedVolumes } from "./guest-disks.ts";

/** The spec without its pending storage moves, for an object that is to find or copy the guest's disks. */
export function placedSpec(guest: Guest): GuestSpec {
  return guest.spec.volumes === undefined ? guest.spec : { ...guest.spec, volumes: [...placedVolumes(guest)] };
}
