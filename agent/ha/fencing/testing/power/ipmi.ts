import { spawn } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Power } from "./power.ts";

export interface IpmiAccount {
  readonly username: string;
  readonly password: string;
}

export interface IpmiOptions extends IpmiAccount {
  readonly power: Power;
  /** The UDP address on which the simulator listens. */
  readonly address: string;
  readonly port: number;
  /** Starts the simulator, for instance in a lab's network. Default: on this machine. @returns a stop function */
  readonly start?: (command: string, args: readonly string[]) => Promise<() => void>;
}

/** The script through which ipmi_sim reads and sets the power state in this process. */
const CHASSIS = `#!/bin/sh
socket=$1
shift
echo "$*" | socat -t 30 - "UNIX-CONNECT:$socket"
`;

/** One management controller, at the address 0x20 of its bus. */
const CONTROLLER = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr
mc_enable 0x20
`;

/** An emulated management controller: OpenIPMI's ipmi_sim, with a power state that the caller supplies. */
export class IpmiDevice implements AsyncDisposable {
  readonly #folder: string;
  readonly #server: Server;
  readonly #end: () => void;

  private constructor(folder: string, server: Server, end: () => void) {
    this.#folder = folder;
    this.#server = server;
    this.#end = end;
  }

  static async start({ power, start = startHere, ...options }: IpmiOptions): Promise<IpmiDevice> {
    const folder = mkdtempSync(join(tmpdir(), "quorate-ipmi-"));
    const file = (name: string) => join(folder, name);
    writeFileSync(file("chassis"), CHASSIS);
    chmodSync(file("chassis"), 0o755);
    writeFileSync(file("lan.conf"), configuration(options, `${file("chassis")} ${file("power")}`));
    writeFileSync(file("controller"), CONTROLLER);
    mkdirSync(file("state"));
    const server = createServer({ allowHalfOpen: true }, (socket) => answer(socket, power));
    await new Promise<void>((resolve) => server.listen(file("power"), resolve));
    const args = ["-c", file("lan.conf"), "-f", file("controller"), "-s", file("state"), "-n"];
    return new IpmiDevice(folder, server, await start("ipmi_sim", args));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end();
    await new Promise((resolve) => this.#server.close(resolve));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

function configuration({ address, port, username, password }: Omit<IpmiOptions, "power">, chassis: string): string {
  const levels = ["callback", "user", "operator", "admin"].map((level) => `allowed_auths_${level} md5`);
  return `name "host"
set_working_mc 0x20
startlan 1
addr ${address} ${port}
priv_limit operator
${levels.join("\n")}
guid a123456789abcdefa123456789abcdef
endlan
chassis_control "${chassis}"
user 2 true "${username}" "${password}" operator 10 none md5
`;
}

/** Handles a chassis command from ipmi_sim, such as `get power` or `set power 0`. */
function answer(socket: Socket, power: Power): void {
  let said = "";
  socket.on("error", () => undefined);
  socket.on("data", (data) => {
    said += data.toString();
  });
  socket.on("end", async () => {
    const [verb, what, value] = said.trim().split(" ");
    if (verb === "set" && what === "power") await power.set(value === "1");
    socket.end(verb === "get" && what === "power" ? `power:${power.isOn() ? 1 : 0}\n` : "");
  });
}

async function startHere(command: string, args: readonly string[]): Promise<() => void> {
  const child = spawn(command, args, { stdio: "ignore" });
  return () => void child.kill("SIGKILL");
}
