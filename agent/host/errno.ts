import { getSystemErrorMessage, getSystemErrorName } from "node:util";
import koffi from "koffi";

/** Describes the errno of a failed native call. Call it right after that call, or in an async call's callback. */
export function lastError(): string {
  const code = -koffi.errno();
  return code < 0 ? `${getSystemErrorName(code)} (${getSystemErrorMessage(code)})` : "no errno";
}
