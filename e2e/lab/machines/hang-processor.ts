import { once } from "node:events";
import { connect, type Socket } from "node:net";

/** Numbers of registers in the protocol of GDB for x86-64. */
const RIP = "10";
const FLAGS = "11";
/** Little endian. Only the bit that is always set: interrupts are off. */
const NO_INTERRUPTS = "02000000";
/** jmp to itself */
const ENDLESS = "ebfe";

/**
 * Puts the machine's CPU into an endless loop with interrupts off, like a hung kernel or firmware.
 * @param path the socket of QEMU's GDB server. Connecting pauses the machine until a continue packet.
 */
export async function hangProcessor(path: string): Promise<void> {
  const socket = connect(path).setEncoding("latin1");
  await once(socket, "connect");
  try {
    // QEMU serves single registers only after the client has read the target description.
    await ask(socket, "qXfer:features:read:target.xml:0,8");
    const place = await ask(socket, `p${RIP}`);
    const address = Buffer.from(place, "hex").readBigUInt64LE().toString(16);
    for (const order of [`M${address},2:${ENDLESS}`, `P${FLAGS}=${NO_INTERRUPTS}`]) {
      const said = await ask(socket, order);
      if (said !== "OK") throw new Error(`QEMU refused ${order}: ${said}`);
    }
    await new Promise<void>((resolve) => socket.write(packet("c"), () => resolve()));
  } finally {
    socket.end();
  }
}

async function ask(socket: Socket, request: string): Promise<string> {
  socket.write(packet(request));
  for (let said = ""; ;) {
    said += (await once(socket, "data"))[0];
    // Skip stop replies, such as S05 or T05thread:01;
    const [, answer] = /\$(?![ST])([^#]*)#../.exec(said) ?? [];
    if (answer === undefined) continue;
    socket.write("+");
    return answer;
  }
}

function packet(text: string): string {
  const sum = [...Buffer.from(text)].reduce((total, byte) => total + byte, 0) % 256;
  return `$${text}#${sum.toString(16).padStart(2, "0")}`;
}
