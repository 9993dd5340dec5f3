import type { GuestKey, GuestProcess, GuestShape } from "../driver.ts";

export const UNIT = /^[A-Za-z0-9_][A-Za-z0-9:_.@\\-]{0,240}\.service$/;

export function serviceProcess({ namespace, name }: GuestKey, unit: string): GuestProcess {
  return { namespace, name, driver: "Service", unit };
}

/** Maps a Guest with `spec.service` to the service driver, which needs only the unit name. */
export const SERVICE: GuestShape<undefined> = {
  process: ({ metadata: { name }, spec: { service } }, namespace) =>
    service && serviceProcess({ namespace, name }, service.unit),
  spec: () => undefined,
};
