import { type Machine, machineProcess } from "../machine/shape.ts";

export const MIB = 1024 * 1024;

/** The machine lab/web1, with no disks or devices unless `change` adds them. */
export function testMachine(change: Partial<Machine> = {}): Machine {
  const process = machineProcess({ namespace: "lab", name: change.name ?? "web1" });
  return { ...process, uid: "u1", vmid: 100, cpus: 1, memoryBytes: 128 * MIB, volumes: [], spec: {}, ...change };
}

/** The first sector of a disk, from real-mode code in hex. */
export function bootSector(code: string): Buffer {
  const sector = Buffer.alloc(512);
  sector.write(code, "hex");
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

/** A boot sector that writes the text to the serial port, and halts. */
export function printingSector(text: string): Buffer {
  // xor ax,ax; mov ds,ax; cld; mov dx,0x3f8; mov si,text; next: lodsb; test al,al; jz end; out dx,al; jmp next; end:
  // hlt; jmp end
  return bootSector(`31c08ed8fcbaf803be167cac84c07403eeebf8f4ebfd${Buffer.from(text).toString("hex")}`);
}
