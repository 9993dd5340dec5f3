import { QuorateError } from "../../../lib/errors.ts";

/**
 * The guest may not be started at present. This does not count as a failed start. The start is tried again as long as
 * its command is in force.
 */
export class StartRefused extends QuorateError {
  constructor(reason: string, message: string, options?: ErrorOptions) {
    super({ class: "transient", reason }, message, options);
    this.name = "StartRefused";
  }
}
