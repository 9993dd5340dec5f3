import type { ProcessIdentity } from "../tools/index.ts";
import { ensureGoProgram } from "./go-program.ts";
import { startDaemon } from "./namespace.ts";
import { type CommandPrefix, run } from "./run.ts";
import { waitFor } from "./wait.ts";

/** The two ends of the link. */
export type End = 1 | 2;
const ENDS = [1, 2] as const;

/** The interface name at both ends. The second is called `FAR_DEVICE` until it moves to its namespace. */
export const WAN_DEVICE = "wan";
const FAR_DEVICE = "wan-far";

export interface WanOptions {
  /** Default: 50. */
  roundTripMs?: number;
  /** The bandwidth in each direction, in Mbit/s. Default: 100. */
  megabits?: number;
}

/** An address in one end's /24 network. Number 254 is the link's interface. */
export function wanAddress(end: End, number = 254): string {
  return `10.8.${end}.${number}`;
}

/**
 * A link with delay and a limit of bandwidth between two network namespaces. It carries IP packets, so TCP behaves as
 * on a real one.
 */
export class Wan {
  readonly #pids: Readonly<Record<End, number>>;

  /** Does not create the link: see `start`. Takes the pid of a process in each namespace. */
  constructor([first, second]: readonly [number, number]) {
    this.#pids = { 1: first, 2: second };
  }

  /**
   * Makes the link. It lasts until the returned process ends.
   *
   * @param options.prefix is put before that process, to make it part of a lab
   */
  async start(log: string, options: WanOptions & { prefix?: CommandPrefix } = {}): Promise<ProcessIdentity> {
    const { roundTripMs = 50, megabits = 100, prefix = [] } = options;
    const program = await ensureGoProgram("wan", (line) => process.stderr.write(`${line}\n`));
    const cable = startDaemon(
      [...prefix, ...this.inside(1), program, WAN_DEVICE, FAR_DEVICE, `${roundTripMs / 2}ms`],
      log,
    );
    const move = ["ip", "link", "set", FAR_DEVICE, "netns", String(this.#pids[2]), "name", WAN_DEVICE];
    await waitFor(() => run([...this.inside(1), ...move]), 20_000, `the devices of the link; see ${log}`);
    // A router's usual queue: what the link carries in one round trip.
    const queue = ["tbf", "rate", `${megabits}mbit`, "burst", "64k", "latency", `${Math.max(roundTripMs, 5)}ms`];
    for (const end of ENDS) {
      const lines = [
        `address add ${wanAddress(end)}/16 dev ${WAN_DEVICE}`,
        `link set ${WAN_DEVICE} txqueuelen 4096 up`,
      ];
      await run([...this.inside(end), "ip", "-batch", "-"], { input: `${lines.join("\n")}\n` });
      await run([...this.inside(end), "tc", "qdisc", "add", "dev", WAN_DEVICE, "root", ...queue]);
      await this.nft(end, "table ip wan { chain cut { type filter hook prerouting priority raw; }; }");
    }
    return cable;
  }

  /** Put before a command to run it in the network of one end. */
  inside(end: End): CommandPrefix {
    return ["nsenter", "--target", String(this.#pids[end]), "--net", "--"];
  }

  /** Silently drops all packets until `heal`. */
  async cut(): Promise<void> {
    for (const end of ENDS) await this.nft(end, `add rule ip wan cut iifname ${WAN_DEVICE} drop`);
  }

  async heal(): Promise<void> {
    for (const end of ENDS) await this.nft(end, "flush chain ip wan cut");
  }

  /** All bytes that an end has sent over the link, with their headers. */
  async sentBytes(end: End): Promise<number> {
    const { stdout } = await run([...this.inside(end), "ip", "-json", "-stats", "link", "show", WAN_DEVICE]);
    const [device] = JSON.parse(stdout) as { stats64: { tx: { bytes: number } } }[];
    return device?.stats64.tx.bytes ?? 0;
  }

  async nft(end: End, rules: string): Promise<void> {
    await run([...this.inside(end), "nft", "--file", "-"], { input: `${rules}\n` });
  }
}
