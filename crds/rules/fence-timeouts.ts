/** The time limits of a power-off through fence devices, which the agents and the CRM must agree on. Pure. */

const DEFAULT_SECONDS = 8;

/** The limits for devices that are operated together. The slowest device determines them. */
export function fenceTimeouts(devices: readonly { readonly timeoutSeconds?: number }[]) {
  const statusMs = Math.max(0, ...devices.map(({ timeoutSeconds = DEFAULT_SECONDS }) => timeoutSeconds)) * 1000;
  // A power-off takes up to three requests to the fence device, because fence_redfish sends two queries before it. The
  // extra 7 s cover the fence agent's `delay` parameter, and devices that reply only once the power is off.
  const offMs = 3 * statusMs + 7_000;
  // The time from the power-off command until the fence devices must report that the power is off.
  const confirmMs = offMs + 10_000;
  // A fence attempt also queries the power state twice, and gets 8 s for fence agent metadata and Kubernetes requests.
  return { statusMs, offMs, confirmMs, attemptMs: confirmMs + 2 * statusMs + 8_000 };
}
