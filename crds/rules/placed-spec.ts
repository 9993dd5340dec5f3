import type { Guest, GuestSpec } from "../types.ts";
import { placedVolumes } from "./guest-disks.ts";

/** The guest's spec with each volume's current storage, even if the spec requests a move to another. */
export function placedSpec(guest: Guest): GuestSpec {
  return guest.spec.volumes === undefined ? guest.spec : { ...guest.spec, volumes: [...placedVolumes(guest)] };
}
