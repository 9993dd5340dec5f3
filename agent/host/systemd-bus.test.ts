import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, test } from "node:test";
import { readMessage, writeCall } from "./dbus-wire.ts";
import { SystemdBus } from "./systemd-bus.ts";

/** Replies as systemd 252 wrote them: the header up to the serial that is answered, then signature and body. */
function reply(to: number, signature: string, body: Buffer): Buffer {
  const fields = Buffer.concat([
    Buffer.from([5, 1, 0x75, 0]),
    u32(to),
    Buffer.from([8, 1, 0x67, 0, signature.length]),
    Buffer.from(`${signature}\0`),
  ]);
  const head = Buffer.concat([Buffer.from([0x6c, 2, 1, 1]), u32(body.length), u32(1), u32(fields.length), fields]);
  return Buffer.concat([head, Buffer.alloc((8 - (head.length % 8)) % 8), body]);
}

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

/** An `a{sv}` of strings, numbers of 64 bits and lists of strings. */
function properties(entries: Record<string, string | bigint | string[]>): Buffer {
  let bytes: Buffer = Buffer.alloc(8);
  const pad = (to: number) => {
    bytes = Buffer.concat([bytes, Buffer.alloc((to - (bytes.length % to)) % to)]);
  };
  const add = (part: Buffer) => {
    bytes = Buffer.concat([bytes, part]);
  };
  const text = (value: string) => {
    pad(4);
    add(Buffer.concat([u32(Buffer.byteLength(value)), Buffer.from(`${value}\0`)]));
  };
  for (const [name, value] of Object.entries(entries)) {
    pad(8);
    text(name);
    if (typeof value === "string") {
      add(Buffer.from("\x01s\0"));
      text(value);
    } else if (typeof value === "bigint") {
      add(Buffer.from("\x01t\0"));
      pad(8);
      const number = Buffer.alloc(8);
      number.writeBigUInt64LE(value);
      add(number);
    } else {
      add(Buffer.from("\x02as\0"));
      pad(4);
      const at = bytes.length;
      add(u32(0));
      for (const each of value) text(each);
      bytes.writeUInt32LE(bytes.length - at - 4, at);
    }
  }
  bytes.writeUInt32LE(bytes.length - 8, 0);
  return bytes;
}

/** Strings and numbers of 32 bits, one after the other. */
function values(...all: (string | number)[]): Buffer {
  const parts = all.map((one) => (typeof one === "number" ? [u32(one)] : [u32(one.length), Buffer.from(`${one}\0`)]));
  return parts.reduce((bytes, part) => Buffer.concat([bytes, Buffer.alloc(-bytes.length & 3), ...part]), Buffer.of());
}

function signal(path: string, member: string, signature = "", body: Buffer = Buffer.of()): Buffer {
  const field = (code: number, type: string, value: Buffer) => {
    const bytes = Buffer.concat([Buffer.from([code, 1, type.charCodeAt(0), 0]), value]);
    return Buffer.concat([bytes, Buffer.alloc(-bytes.length & 7)]);
  };
  const named = Buffer.concat([field(1, "o", values(path)), field(3, "s", values(member))]);
  const plain = reply(0, signature, body);
  const bytes = Buffer.concat([plain.subarray(0, 12), u32(plain.readUInt32LE(12) + named.length), named]);
  return Buffer.concat([bytes.fill(4, 1, 2), plain.subarray(16)]);
}

describe("systemd's socket", () => {
  let folder = "";
  let path = "";
  let server: Server | undefined;
  const sockets: Socket[] = [];
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "quorate-systemd-"));
    path = join(folder, "private");
  });
  afterEach(() => {
    for (const socket of sockets.splice(0)) socket.destroy();
    server?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Answers each call by `answer`, in pieces of `piece` bytes. */
  async function systemd(answer: (serial: number, call: string) => Buffer | "close" | undefined, piece = 7) {
    server = createServer((socket) => {
      sockets.push(socket);
      let bytes: Buffer = Buffer.alloc(0);
      let began = false;
      socket.on("error", () => {});
      socket.on("data", (chunk) => {
        bytes = Buffer.concat([bytes, chunk]);
        if (!began) {
          if (chunk.includes("AUTH EXTERNAL 30\r\n")) socket.write(`OK ${"0".repeat(32)}\r\n`);
          began = bytes.includes("BEGIN\r\n");
          if (began) bytes = bytes.subarray(bytes.indexOf("BEGIN\r\n") + 7);
          // As in systemd, a call that came with BEGIN waits until more bytes arrive.
          return;
        }
        for (let next = readMessage(bytes); next !== undefined; next = readMessage(bytes)) {
          const call = bytes.subarray(0, next.length);
          bytes = bytes.subarray(next.length);
          const said = answer(call.readUInt32LE(8), call.toString("latin1"));
          if (said === "close") return void socket.destroy();
          for (let at = 0; said !== undefined && at < said.length; at += piece)
            socket.write(said.subarray(at, at + piece));
        }
      });
    });
    await new Promise<void>((resolve) => server?.listen(path, resolve));
  }
  const bus = (timeoutMs = 60_000) => new SystemdBus(() => path, { timeoutMs });
  const isRoot = process.getuid?.() === 0;

  test("answers the first call of a connection", { skip: !isRoot }, async () => {
    await systemd((serial) => reply(serial, "s", values("running")));
    assert.equal(await bus(5_000).state(), "running");
  });

  test("reads properties as systemctl show does, from each unit's own path", { skip: !isRoot }, async () => {
    await systemd((serial, call) => {
      const id = call.includes("/unit/web_2eservice") ? "web.service" : "db@1.service";
      const all = {
        Names: ["a", "b"],
        Id: id,
        ActiveEnterTimestamp: 1_700_000_000_999_999n,
        CPUUsageNSec: 2n ** 64n - 1n,
      };
      return reply(serial, "a{sv}", properties(all));
    });
    const told = await bus().show(
      ["web.service", "db@1.service"],
      ["Id", "Names", "ActiveEnterTimestamp", "CPUUsageNSec", "None"],
    );
    assert.deepEqual(
      told?.map((one) => Object.fromEntries(one)),
      ["web.service", "db@1.service"].map((Id) => ({
        Id,
        ActiveEnterTimestamp: "@1700000000",
        CPUUsageNSec: "[not set]",
      })),
    );
  });

  test("reads all properties only of an active unit that has changed", { skip: !isRoot }, async () => {
    let [state, reads, changes] = ["inactive", 0, false];
    await systemd((serial, call) => {
      if (call.includes("GetAll"))
        return reply(serial, "a{sv}", properties({ ActiveState: state, SubState: "sub", MainPID: BigInt(++reads) }));
      const row = values("a.service", "", "loaded", state, "sub");
      const list = reply(serial, "a(sssss)", Buffer.concat([values(row.length, 0), row]));
      const changed = signal("/org/freedesktop/systemd1/unit/a_2eservice", "PropertiesChanged");
      return changes ? Buffer.concat([changed, list]) : list;
    });
    const [one, names] = [bus(), ["MainPID"]];
    const seen: string[] = [];
    for (const step of ["inactive", "active", "active", "changed", "inactive", "active"]) {
      [state, changes] = [step.replace("changed", "active"), step === "changed"];
      const [told] = await one.watch(["a.service"], names);
      seen.push(`${told?.get("ActiveState")} ${told?.get("MainPID") ?? 0}`);
    }
    assert.deepEqual(seen, ["inactive 0", "active 1", "active 1", "active 2", "inactive 0", "active 3"]);
  });

  test("a start ends with its own job, or with systemd's refusal", { skip: !isRoot }, async () => {
    const removed = (job: string, result: string) => signal("/", "JobRemoved", "uoss", values(1, job, "a", result));
    await systemd((serial, call) => {
      const [, how] = /(\w+)\.service/.exec(call) ?? [];
      const queued = reply(serial, "o", values("/job/2"));
      if (how === "close") return how;
      if (how === "refused") return queued.fill(3, 1, 2);
      if (how === undefined || how === "slow") return queued;
      return Buffer.concat([queued, removed("/job/1", "canceled"), removed("/job/2", how)]);
    }, 1000);
    const one = bus();
    for (const how of ["done", "failed"]) assert.equal(await one.start(`${how}.service`, 60_000), how);
    assert.equal(await one.start("slow.service", 1), "timeout");
    await assert.rejects(one.start("refused.service", 60_000));
    const cut = [one.start("slow.service", 60_000), one.start("close.service", 60_000)];
    assert.deepEqual(await Promise.all(cut), ["disconnected", "disconnected"]);
  });

  test("is queried again after systemd has restarted", { skip: !isRoot }, async () => {
    let calls = 0;
    await systemd(
      (serial) => (++calls === 2 ? "close" : reply(serial, "a{sv}", properties({ Id: "a.service" }))),
      1000,
    );
    const one = bus();
    for (let round = 0; round < 3; round++)
      assert.equal((await one.show(["a.service"], ["Id"]))?.[0]?.get("Id"), "a.service");
    assert.equal(sockets.length, 2);
  });

  test("a refused query neither ends the connection nor is remembered", { skip: !isRoot }, async () => {
    let reads = 0;
    await systemd((serial, call) => {
      const row = values("a.service", "", "loaded", "active", "sub");
      if (!call.includes("GetAll")) return reply(serial, "a(sssss)", Buffer.concat([values(row.length, 0), row]));
      const answer = reply(serial, "a{sv}", properties({ ActiveState: "active" }));
      return ++reads === 1 ? answer.fill(3, 1, 2) : answer;
    });
    const [one, names] = [bus(), ["MainPID"]];
    await assert.rejects(one.watch(["a.service"], names), { reason: "NoAnswer" });
    assert.equal((await one.watch(["a.service"], names))[0]?.get("ActiveState"), "active");
    assert.equal(sockets.length, 1);
  });

  test("fails promptly if it is missing, refuses, closes, hangs or sends garbage", {
    skip: !isRoot,
  }, async () => {
    await assert.rejects(bus().show(["a.service"], ["Id"]), { reason: "NoAnswer", message: /ENOENT/ });
    for (const answer of [
      undefined,
      "close",
      Buffer.from("no message at all, but long enough"),
      reply(1, "a{sv}", Buffer.from([9, 0, 0, 0])),
    ] as const) {
      await systemd(() => answer);
      await assert.rejects(bus(300).show(["a.service"], ["Id"]), { reason: "NoAnswer" });
      for (const socket of sockets.splice(0)) socket.destroy();
      await new Promise((resolve) => server?.close(resolve));
    }
  });

  test("a call is written as busctl writes it", () => {
    const call = writeCall({
      serial: 2,
      destination: "d",
      path: "/p",
      interface: "i.f",
      member: "M",
      arguments: [[], ["x"]],
    });
    assert.equal(call.subarray(0, 4).toString("hex"), "6c010001");
    assert.equal(call.readUInt32LE(4), 4 + 4 + 4 + 2, "an empty list, one of one string");
    assert.equal((call.length - call.readUInt32LE(4)) % 8, 0, "the body begins at a multiple of eight");
    assert.equal(readMessage(call)?.length, call.length);
    assert.deepEqual(readMessage(call)?.message.body, [[], ["x"]]);
  });
});
