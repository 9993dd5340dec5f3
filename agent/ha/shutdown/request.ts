import type { Host } from "../../host/index.ts";
import { boolean, number, PATHS, record, StateFile, textThat } from "../../runtime/index.ts";
import type { HostShutdownKind } from "./kind.ts";

/** Holds the files by which quorate-shutdown.service and the agent communicate. Cleared when that unit starts. */
const FOLDER = PATHS.shutdown;
export const REQUEST_PATH = `${FOLDER}/request.json`;
export const ANSWER_PATH = `${FOLDER}/answer.json`;

/** Announces a host shutdown to the agent. Written by quorate-shutdown.service, which then waits for the reply. */
export interface ShutdownRequest {
  readonly kind: HostShutdownKind;
}

/** The agent's reply to a shutdown request. `beat` is a heartbeat that changes while the agent works. */
export interface ShutdownAnswer {
  readonly beat: number;
  readonly done: boolean;
}

const REQUEST = new StateFile<ShutdownRequest>(
  record({ kind: textThat((kind) => kind === "reboot" || kind === "power-off") }),
  {
    reason: "InvalidShutdownRequest",
    remedy: "Remove the file",
  },
);
const ANSWER = new StateFile<ShutdownAnswer>(record({ beat: number, done: boolean }), { use: undefined });

export async function writeShutdownRequest(host: Host, request: ShutdownRequest): Promise<void> {
  await REQUEST.write(host, REQUEST_PATH, request);
}

/** @throws QuorateError if the request file is invalid */
export async function readShutdownRequest(host: Host): Promise<ShutdownRequest | undefined> {
  return REQUEST.read(host, REQUEST_PATH);
}

export async function answerShutdown(host: Host, answer: ShutdownAnswer): Promise<void> {
  await ANSWER.write(host, ANSWER_PATH, answer);
}

/** Reads the agent's reply to a host shutdown request. Undefined if its file is missing or invalid. */
export async function readShutdownAnswer(host: Host): Promise<ShutdownAnswer | undefined> {
  return ANSWER.read(host, ANSWER_PATH).catch(() => undefined);
}
