/** The time limits of a power-off through fence devices, which the agents and the CRM must agree on. Pure. */

const DEFAULT_SECONDS = 8;

/** The limits for devices that are operated together. The slowest device determines them. */
export function fenceTimeouts(devices: readonly { readonly timeoutSeconds?: number }[]) {
  const statusMs = Math.max(0, ...devices.map(({ timeoutSeconds = DEFAULT_SECONDS }) => timeoutSeconds)) * 1000;
  // The action `off` takes up to three requests: fence_redfish queries the device twice before its order. The rest is
  // for the parameter `delay`, and for devices that block until the power is off.
  const offMs = 3 * statusMs + 7_000;
  // From the start of `off` until the devices must report that the power is off.
  const confirmMs = offMs + 10_000;
  // The whole attempt adds the first and the last query, the fence agent's metadata, and the API requests.
  return { statusMs, offMs, confirmMs, attemptMs: confirmMs + 2 * statusMs + 8_000 };
}
