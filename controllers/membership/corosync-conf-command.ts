/** `quorate corosync-conf`: prints a corosync.conf as JSON, to inspect a cluster that Quorate did not create. */
import { readFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { describeConf, readConf } from "../../lib/corosync/conf/index.ts";
import { classify, QuorateError } from "../../lib/errors.ts";

const USAGE = `usage: quorate corosync-conf FILE

Prints as JSON what Quorate reads in FILE, a corosync.conf; "-" is the standard input. Nothing is changed.

  clusterName, configVersion        absent where FILE has none
  transport, linkMode               knet, udpu or udp; passive, active or rr
  crypto                            cipher and hash, "none" for open traffic; keyFile where it is named. The key itself is never printed
  tokenMilliseconds, tokenCoefficientMilliseconds, realtime
  links                             number, priority, port; network and multicastAddress of older files
  nodes                             name, nodeId, votes, addresses (link, address)
  quorum                            provider, expectedVotes, twoNode, waitForAll, autoTieBreaker, lastManStanding
  qdevice                           absent where FILE has none
  logging                           as it stands in FILE
  unknown                           all other settings as they stand in FILE, by the names that corosync-cmapctl shows

Where FILE is silent, the values are those that corosync takes.

Exit status: 0; 2 if the parser of corosync does not take FILE, with the line and the reason; 1 if FILE cannot be read; 64 for wrong use.
`;

/** Runs `quorate corosync-conf`. Exit status: 1 for an unreadable file, 2 for an invalid one, 64 for wrong usage. */
export async function main(args: string[]): Promise<void> {
  const [file, ...more] = args;
  if (file === "--help" || file === "-h") {
    process.stdout.write(USAGE);
    return;
  }
  if (file === undefined || more.length > 0 || (file.startsWith("-") && file !== "-"))
    return fail(64, `give one FILE, or "-"\n\n${USAGE.trimEnd()}`);
  let content: string;
  try {
    content = file === "-" ? await text(process.stdin) : await readFile(file, "utf8");
  } catch (error) {
    return fail(1, classify(error).message);
  }
  try {
    process.stdout.write(`${JSON.stringify(describeConf(readConf(content)), undefined, 2)}\n`);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    fail(2, `${file}: ${error.message}`);
  }
}

function fail(status: number, message: string): void {
  process.stderr.write(`quorate corosync-conf: ${message}\n`);
  process.exitCode = status;
}
