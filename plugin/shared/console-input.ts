/** Keeps console input from being spliced across a reconnect. The web page uses it too. */

const [CTRL_C, CTRL_U] = ["\x03", "\x15"];
/** Input that was sent this shortly before a disconnect may not have arrived. */
const IN_FLIGHT_MS = 1_000;
/** Cursor keys, and the terminal's answers to the guest's queries. They add nothing to a line. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: These are terminal escape sequences.
const ONLY_SEQUENCES = /^(\x1b(\[[\d;?>$]*[A-Za-z~]|O.|[\]P][^\x07\x1b]*(\x07|\x1b\\)))+$/;

export const INPUT_BLOCKED = "some input may be lost; press Ctrl-U or Ctrl-C to clear the guest's line and type again";

/**
 * If keys are lost, the guest holds the start of one line, and the next keys would complete it. So input stays blocked
 * after a possible loss, until the user presses a key that clears the line.
 */
export class ConsoleInput {
  readonly #nowMs: () => number;
  #isBlocked = false;
  #isMidLine = false;
  #isAnswered = true;
  #sentAt = Number.NEGATIVE_INFINITY;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Whether the keys may be sent. Call it for all input, also while disconnected. */
  admits(keys: string, isConnected: boolean): boolean {
    if (ONLY_SEQUENCES.test(keys)) return isConnected;
    if (!isConnected) {
      // People press Enter while they wait for a prompt.
      this.#isBlocked ||= this.#isMidLine || /[^\r\n]/.test(keys);
      return false;
    }
    if (this.#isBlocked && keys[0] !== CTRL_C && keys[0] !== CTRL_U) return false;
    this.#isBlocked = false;
    this.#isMidLine = !["\r", "\n", CTRL_C, CTRL_U].includes(keys.slice(-1));
    this.#isAnswered = false;
    this.#sentAt = this.#nowMs();
    return true;
  }

  received(): void {
    this.#isAnswered = true;
  }

  disconnected(): void {
    this.#isBlocked ||= !this.#isAnswered || this.#nowMs() - this.#sentAt < IN_FLIGHT_MS;
  }
}
