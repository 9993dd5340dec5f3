/** The power of a host, as its fence device sees and switches it. */
export interface Power {
  isOn(): boolean;
  /** A device that lies does nothing here, and one that answers late waits. */
  set(on: boolean): void | Promise<void>;
}
