/**
 * The part of the D-Bus wire format that systemd's own socket needs: method calls with strings, and replies of any
 * type. Little-endian only, because the other side answers in the byte order of the caller.
 */
export type DbusValue = string | number | bigint | boolean | readonly DbusValue[];

export interface DbusMessage {
  /** The D-Bus message type: 2 is a reply, 3 an error, 4 a signal. Others are ignored. */
  readonly type: number;
  readonly replyTo: number | undefined;
  /** The path of the D-Bus object that emitted a signal. `member` is the signal's name. */
  readonly path: string | undefined;
  readonly member: string | undefined;
  readonly errorName: string | undefined;
  readonly body: readonly DbusValue[];
}

export interface DbusCall {
  readonly serial: number;
  readonly destination: string;
  readonly path: string;
  readonly interface: string;
  readonly member: string;
  readonly arguments: readonly (string | readonly string[])[];
}

const CALL = 1;
export const SIGNAL = 4;
export const JOB_REMOVED = "JobRemoved";
const MAX_BYTES = 128 * 1024 * 1024;
/** Size of a message's fixed header, which ends with the length of the header fields. */
const FIXED = 16;
const FIELD = { path: 1, interface: 2, member: 3, error: 4, reply: 5, destination: 6, signature: 8 };

export function writeCall(call: DbusCall): Buffer {
  const body = new Writer();
  for (const argument of call.arguments) {
    if (typeof argument === "string") body.string(argument);
    else body.array(argument);
  }
  const fields = new Writer();
  const field = (code: number, type: "o" | "s", value: string) =>
    fields.align(8).bytes(code).signature(type).string(value);
  field(FIELD.path, "o", call.path);
  field(FIELD.interface, "s", call.interface);
  field(FIELD.member, "s", call.member);
  field(FIELD.destination, "s", call.destination);
  const signature = call.arguments.map((argument) => (typeof argument === "string" ? "s" : "as")).join("");
  if (signature !== "") fields.align(8).bytes(FIELD.signature).signature("g").signature(signature);
  const head = new Writer().bytes("l".charCodeAt(0), CALL, 0, 1).uint32(body.length).uint32(call.serial);
  return Buffer.concat([head.uint32(fields.length).done(), fields.align(8).done(), body.done()]);
}

/** Parses the first message in the buffer. Undefined if it is incomplete. @throws Error if it is malformed */
export function readMessage(bytes: Buffer): { message: DbusMessage; length: number } | undefined {
  if (bytes.length < FIXED) return undefined;
  if (bytes[0] !== "l".charCodeAt(0) || bytes[3] !== 1) throw new Error("no D-Bus message");
  const bodyLength = bytes.readUInt32LE(4);
  const fieldsLength = bytes.readUInt32LE(12);
  const bodyStart = aligned(FIXED + fieldsLength, 8);
  const length = bodyStart + bodyLength;
  if (length > MAX_BYTES) throw new Error("a D-Bus message of more than 128 MiB");
  if (bytes.length < length) return undefined;
  const fields = new Map<number, DbusValue>();
  const reader = new Reader(bytes.subarray(0, bodyStart), 12);
  for (const entry of reader.value("a(yv)") as readonly (readonly [number, DbusValue])[])
    fields.set(entry[0], entry[1]);
  const body = new Reader(bytes.subarray(bodyStart, length), 0);
  const signature = String(fields.get(FIELD.signature) ?? "");
  const reply = fields.get(FIELD.reply);
  const text = (field: number) => (fields.has(field) ? String(fields.get(field)) : undefined);
  const isSkipped = bytes[1] === SIGNAL && text(FIELD.member) !== JOB_REMOVED;
  return {
    length,
    message: {
      type: bytes[1] ?? 0,
      replyTo: typeof reply === "number" ? reply : undefined,
      path: text(FIELD.path),
      member: text(FIELD.member),
      errorName: text(FIELD.error),
      // Systemd sends large signals for every unit change. Only their object path is needed, so skip the body.
      body: isSkipped ? [] : typesOf(signature).map((type) => body.value(type)),
    },
  };
}

class Writer {
  /** The bytes written so far, as a Latin-1 string. */
  #text = "";

  get length(): number {
    return this.#text.length;
  }

  #add(part: string): this {
    this.#text += part;
    return this;
  }

  align(to: number): this {
    return this.#add("\0".repeat(aligned(this.length, to) - this.length));
  }

  bytes(...values: number[]): this {
    return this.#add(String.fromCharCode(...values));
  }

  uint32(value: number): this {
    return this.align(4).bytes(value & 255, (value >>> 8) & 255, (value >>> 16) & 255, value >>> 24);
  }

  string(value: string): this {
    const text = /^[ -~]*$/.test(value) ? value : Buffer.from(value).toString("latin1");
    return this.uint32(text.length).#add(text).bytes(0);
  }

  signature(value: string): this {
    return this.bytes(value.length).#add(value).bytes(0);
  }

  array(values: readonly string[]): this {
    const inner = new Writer();
    for (const value of values) inner.string(value);
    return this.uint32(inner.length).#add(inner.#text);
  }

  done(): Buffer {
    return Buffer.from(this.#text, "latin1");
  }
}

class Reader {
  readonly #bytes: Buffer;
  #at: number;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.#at = at;
  }

  /** Reads the next value. @param type the signature of a single complete D-Bus type */
  value(type: string): DbusValue {
    switch (type[0]) {
      case "y":
        return this.#bytes.readUInt8(this.#take(1));
      case "b":
        return this.#bytes.readUInt32LE(this.#take(4)) === 1;
      case "n":
        return this.#bytes.readInt16LE(this.#take(2));
      case "q":
        return this.#bytes.readUInt16LE(this.#take(2));
      case "i":
        return this.#bytes.readInt32LE(this.#take(4));
      case "u":
      case "h":
        return this.#bytes.readUInt32LE(this.#take(4));
      case "x":
        return this.#bytes.readBigInt64LE(this.#take(8));
      case "t":
        return this.#bytes.readBigUInt64LE(this.#take(8));
      case "d":
        return this.#bytes.readDoubleLE(this.#take(8));
      case "s":
      case "o":
        return this.#text(this.#bytes.readUInt32LE(this.#take(4)));
      case "g":
        return this.#text(this.#bytes.readUInt8(this.#take(1)));
      case "v":
        return this.value(this.#text(this.#bytes.readUInt8(this.#take(1))));
      case "a":
        return this.#array(type.slice(1));
      case "(":
      case "{":
        this.#align(8);
        return typesOf(type.slice(1, -1)).map((member) => this.value(member));
      default:
        throw new Error(`D-Bus type ${JSON.stringify(type)}`);
    }
  }

  #array(member: string): readonly DbusValue[] {
    const length = this.#bytes.readUInt32LE(this.#take(4));
    this.#align(alignmentOf(member));
    const end = this.#at + length;
    const values: DbusValue[] = [];
    while (this.#at < end) values.push(this.value(member));
    return values;
  }

  #align(to: number): void {
    this.#at = aligned(this.#at, to);
  }

  /** Advances past a naturally aligned number of `size` bytes. @returns its offset */
  #take(size: number): number {
    this.#align(size);
    if (this.#at + size > this.#bytes.length) throw new Error("a D-Bus message that ends too early");
    this.#at += size;
    return this.#at - size;
  }

  #text(length: number): string {
    const end = this.#at + length;
    if (end >= this.#bytes.length) throw new Error("a D-Bus message that ends too early");
    const text = this.#bytes.toString("utf8", this.#at, end);
    this.#at = end + 1;
    return text;
  }
}

function aligned(at: number, to: number): number {
  return Math.ceil(at / to) * to;
}

function alignmentOf([letter = ""]: string): number {
  if ("ygv".includes(letter)) return 1;
  if ("nq".includes(letter)) return 2;
  return "xtd({".includes(letter) ? 8 : 4;
}

/** Splits a D-Bus signature into its complete types: `sa{sv}` becomes `s` and `a{sv}`. */
function typesOf(signature: string): string[] {
  const types: string[] = [];
  let from = 0;
  let depth = 0;
  for (let at = 0; at < signature.length; at++) {
    const letter = signature[at] ?? "";
    if ("({".includes(letter)) depth += 1;
    else if (")}".includes(letter)) depth -= 1;
    if (letter === "a" || depth > 0) continue;
    types.push(signature.slice(from, at + 1));
    from = at + 1;
  }
  return types;
}
