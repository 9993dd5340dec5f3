import assert from "node:assert/strict";
import { test } from "node:test";
import { ConsoleInput } from "./console-input.ts";

/** Plays keys and events. @returns what the guest is sent */
function sent(...steps: string[]): string {
  let [now, isConnected] = [0, true];
  const input = new ConsoleInput(() => now);
  const events = {
    ECHO: () => input.received(),
    WAIT: () => {
      now += 5_000;
    },
    CUT: () => {
      isConnected = false;
      input.disconnected();
    },
    BACK: () => {
      isConnected = true;
    },
  };
  return steps.filter((step) => (step in events ? events[step]() : input.admits(step, isConnected))).join("");
}

test("input that may have a gap is blocked until the guest's line is cleared", () => {
  const after = ["BACK", "/x\r", "ls\r", "\x15", "id\r"];
  assert.equal(sent("rm -r /", "ECHO", "WAIT", "CUT", "tmp", ...after), "rm -r /\x15id\r");
  assert.equal(sent("rm -r /", "ECHO", "WAIT", "CUT", "\r", ...after), "rm -r /\x15id\r");
  assert.equal(sent("rm\r", "ECHO", "CUT", ...after), "rm\r\x15id\r");
  assert.equal(sent("rm\r", "WAIT", "CUT", ...after), "rm\r\x15id\r");
  assert.equal(sent("CUT", "\x1b[200~a b\x1b[201~", ...after), "\x15id\r");
});

test("input continues after a reconnect that lost nothing", () => {
  assert.equal(sent("ec", "ECHO", "WAIT", "CUT", "BACK", "ho\r"), "echo\r");
  assert.equal(sent("ls\r", "ECHO", "\x1b[5;3R", "WAIT", "CUT", "\r", "BACK", "id\r"), "ls\r\x1b[5;3Rid\r");
});
