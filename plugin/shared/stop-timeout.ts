/** Windows installs updates while it shuts down, which the default time in a host's shutdown would interrupt. */
const WINDOWS_STOP_SECONDS = 3600;

/** The `stopTimeoutSeconds` of a new Guest with this `spec.machine`. Undefined leaves the default. */
export function stopTimeoutFor(machine: object = {}): number | undefined {
  return "operatingSystem" in machine && machine.operatingSystem === "Windows" ? WINDOWS_STOP_SECONDS : undefined;
}
