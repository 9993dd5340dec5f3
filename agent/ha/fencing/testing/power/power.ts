/** The power of a host, as its fence device sees and switches it. */
export interface Power {
  isOn(): boolean;
  /** Switches the power. A test can ignore the call to emulate a faulty device, or wait to emulate a slow one. */
  set(on: boolean): void | Promise<void>;
}
