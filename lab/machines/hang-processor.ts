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
 * Lets the processor of a machine loop for ever with interrupts off, wherever it is, as a kernel or firmware that
 * hangs. Nothing in the machine can end that.
 * @param path of the socket of QEMU's server for GDB. The machine stands still while somebody is connected, until it is
 * told to continue.
 */
export async function hangProcessor(path: string): Promise<void> {
  const socket = connect(path).setEncoding("latin1");
  await once(socket, "connect");
  try {
    // QEMU shows single registers only to who has asked for their description.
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
  for (let said = ""; ; ) {
    said += (await once(socket, "data"))[0];
    // QEMU may say first that the machine has stopped, and where: S05, T05thread:01;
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
