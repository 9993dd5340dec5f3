/** Turns a user's file into text. A byte order mark selects the encoding, because PowerShell's `>` writes UTF-16. */
import { isUtf8 } from "node:buffer";
import { getBOMEncoding, legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

export { getBOMEncoding as markedEncoding };

/** The text of a file, without its mark. An unmarked file that is not UTF-8 is read as Windows-1252. */
export function decodeText(bytes: Uint8Array): string {
  return legacyHookDecode(bytes, isUtf8(bytes) ? "utf-8" : "windows-1252");
}

/** Decodes only valid UTF-8 and UTF-16, for passwords and for data that may be binary, which a guess would damage. */
export function decodeUnicode(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
