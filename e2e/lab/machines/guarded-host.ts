import {
  CONFIG_PATH,
  KeeperClient,
  type KeeperConfig,
  keeperUnit,
  questionLimitMs,
  type Reply,
  SOCKET_PATH,
  UNIT_NAME,
} from "../../../agent/keeper/index.ts";
import { renderCorosync } from "../../../controllers/membership/index.ts";
import { waitFor } from "../index.ts";
import { type Machine, SECOND_DISK } from "./machine.ts";
import { PROGRAM } from "./program-disk.ts";

export interface Watchdog {
  /** The driver in the kernel. */
  readonly module: string;
  readonly device: string;
  /** W in docs/internals/fencing-protocol.md. */
  readonly timeoutSeconds: number;
  /** A driver to unload first, because legacy drivers all claim the same device. */
  readonly replaces?: string;
}

/** Corosync's default ratio of the consensus timeout to the token timeout. */
const CONSENSUS_FACTOR = 1.2;
/** The maximum age of the keeper's proof of quorum: F in docs/internals/fencing-protocol.md. */
export const PROOF_AGE_MS = 1000;
/** The maximum age of the keeper's contact with other members: D in docs/internals/fencing-protocol.md. */
export const CONTACT_AGE_MS = 3500;
/** The timeout for starting a service under emulation. */
export const START_LIMIT_MS = 300_000;

/**
 * Makes the machine a member of a corosync cluster. The other member has two of three votes. It lives on the same
 * machine, in a network of its own, behind eth0. The machine needs the program disk.
 */
export async function joinCluster(machine: Machine, tokenMilliseconds: number): Promise<void> {
  const node = (nodeId: number, votes: number) => ({
    name: `n${nodeId}`,
    nodeId,
    votes,
    addresses: [{ link: 0, address: `10.9.0.${nodeId}` }],
  });
  const config = renderCorosync(
    {
      clusterName: "machine",
      cipher: "aes256",
      hash: "sha256",
      tokenMilliseconds,
      realtime: true,
      tokenCoefficientMilliseconds: 650,
      links: [{ number: 0, priority: 1 }],
      nodes: [node(1, 1), node(2, 2)],
    },
    1,
  );
  await machine.mountSecondDisk();
  await machine.run(["cp", "--recursive", "--no-target-directory", `${SECOND_DISK}/units`, "/etc/systemd/system"]);
  await machine.run(["systemctl", "daemon-reload"]);
  await machine.write("/etc/corosync/corosync.conf", config);
  await machine.write("/etc/corosync/authkey", "not a secret in here ".repeat(12));
  await machine.run(["systemctl", "start", "others-corosync.service", "corosync.service"], {
    timeoutMs: START_LIMIT_MS,
  });
  const isQuorate = async () => {
    const { stdout } = await machine.run(["corosync-quorumtool", "-s"], { exitCodes: [0, 2] });
    return /^Total votes: +3$/m.test(stdout);
  };
  await waitFor(isQuorate, START_LIMIT_MS, "the cluster in the machine to be quorate");
}

/**
 * Starts or restarts the keeper, disarmed, with a real host's unit and settings. It runs from the program disk, because
 * copying it as the agent does takes minutes under emulation.
 */
export async function startKeeper(machine: Machine, watchdog: Watchdog, tokenMilliseconds: number): Promise<void> {
  const config: Omit<KeeperConfig, "descriptorStore" | "sysfs"> = {
    device: watchdog.device,
    timeoutSeconds: watchdog.timeoutSeconds,
    proofMaxAgeMilliseconds: PROOF_AGE_MS,
    contactMaxAgeMilliseconds: CONTACT_AGE_MS,
    corosyncTimeoutMilliseconds: questionLimitMs(PROOF_AGE_MS, tokenMilliseconds),
    tokenMilliseconds,
    settleMilliseconds: Math.ceil(tokenMilliseconds * CONSENSUS_FACTOR) + 500,
  };
  const program = `${SECOND_DISK}/${PROGRAM}`;
  const command = [`${program}/bin/node`, `${program}/lib/quorate.mjs`, "keeper", "--release", "machine"];
  await machine.run(["mkdir", "-p", "/etc/quorate"]);
  await machine.write(CONFIG_PATH, JSON.stringify(config));
  await machine.write(`/etc/systemd/system/${UNIT_NAME}`, keeperUnit(command, watchdog.timeoutSeconds));
  if (watchdog.replaces !== undefined) await machine.run(["modprobe", "--remove", watchdog.replaces]);
  const start = `modprobe ${watchdog.module} && systemctl daemon-reload && systemctl restart ${UNIT_NAME}`;
  await machine.run(["sh", "-c", start], { timeoutMs: START_LIMIT_MS });
}

/** Arms the watchdog by the keeper, and returns when the keeper pets it. */
export async function arm(machine: Machine): Promise<void> {
  const keeper = keeperOf(machine);
  await waitFor(async () => (await keeper.arm()).armed, START_LIMIT_MS, "the keeper to arm the watchdog");
}

/** The keeper in the machine. */
export function keeperOf(machine: Machine): KeeperClient {
  return new KeeperClient(
    async (request, timeoutMs) => {
      // Wait one second for the reply. Without `shut-none`, socat's half-close would make the keeper disconnect.
      const command = ["socat", "-t", "1", "-", `UNIX-CONNECT:${SOCKET_PATH},shut-none`];
      return JSON.parse(
        (await machine.run(command, { input: `${JSON.stringify(request)}\n`, timeoutMs })).stdout,
      ) as Reply;
    },
    { timeoutMs: 60_000 },
  );
}
