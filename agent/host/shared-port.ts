import { randomBytes } from "node:crypto";
import { isIPv6 } from "node:net";
import koffi from "koffi";
import { QuorateError } from "../../lib/errors.ts";
import { lastError } from "./errno.ts";

const IPV4 = { family: 2, headerBytes: 20, level: 0, mtu: 14, icmp: 1, echo: 8, echoReply: 0 };
const IPV6 = { family: 10, headerBytes: 40, level: 41, mtu: 24, icmp: 58, echo: 128, echoReply: 129 };
const IPV6_CHECKSUM = 7;
const RAW = 3;
const NOT_BLOCKING = 0o4_000;
const CLOSED_ON_EXEC = 0o2_000_000;
const UDP = 17;
const READ_TIMESTAMP = 0x8906;
const REAL_TIME = 0;

const UDP_HEADER = 8;
const CHECKSUM_AT = 6;
const LARGEST_PACKET = 65_535;
/** Maximum packets read in one call, well above normal traffic. The next call reads any remainder. */
const MOST_AT_ONCE = 256;

const libc = koffi.load("libc.so.6");
const call = {
  socket: libc.func("int socket(int domain, int type, int protocol)"),
  bind: libc.func("int bind(int fd, void *address, unsigned int length)"),
  connect: libc.func("int connect(int fd, void *address, unsigned int length)"),
  setsockopt: libc.func("int setsockopt(int fd, int level, int name, void *value, unsigned int length)"),
  getsockopt: libc.func("int getsockopt(int fd, int level, int name, void *value, void *length)"),
  send: libc.func("int64_t send(int fd, void *data, size_t length, int flags)"),
  recv: libc.func("int64_t recv(int fd, void *data, size_t length, int flags)"),
  ioctl: libc.func("int ioctl(int fd, unsigned long request, void *argument)"),
  clock: libc.func("int clock_gettime(int clock, void *time)"),
  close: libc.func("int close(int fd)"),
};

/** Two IP addresses of the same version, and the UDP port that both ends use. */
export interface PortEnds {
  readonly local: string;
  readonly remote: string;
  readonly port: number;
}

export interface Arrival {
  readonly data: Buffer;
  /** Time since the kernel received the packet, in milliseconds. */
  readonly ageMs: number;
}

/** A UDP port of the host, shared with the program that has it bound. */
export interface SharedPort {
  /** The largest payload that fits the known path MTU to the other host. @throws QuorateError PortNotOpened */
  readonly mostBytes: number;
  /** Sends a packet to the same port on the other host. Send errors are ignored, like packet loss. */
  send(data: Uint8Array): void;
  /** Returns the packets from the other host since the last call, without blocking. */
  receive(): Arrival[];
  close(): void;
}

/**
 * Opens a UDP port that corosync may have bound. Corosync allows no second socket there, so this uses a raw socket,
 * which gets a copy of each packet and is subject to the firewall in both directions.
 *
 * Corosync receives the same packets. So each is an empty datagram, which corosync silently ignores, with the payload
 * after its end (like the UDP options of RFC 9868).
 * @throws QuorateError PortNotOpened, also from `mostBytes` if the route to the other host disappears
 */
export function openSharedPort({ local, remote, port }: PortEnds): SharedPort {
  const ip = isIPv6(local) ? IPV6 : IPV4;
  const { fd, connect, check } = openRaw(`UDP ${port}`, UDP, { local, remote });
  const header = udpHeader(port);
  return {
    get mostBytes() {
      // Reconnect the socket, so that the kernel reports the MTU of the current route.
      connect();
      const mtu = int32(0);
      check("getsockopt", call.getsockopt(fd, ip.level, ip.mtu, mtu, int32(mtu.length)));
      return mtu.readInt32LE() - ip.headerBytes - UDP_HEADER;
    },
    send: (data) => {
      const packet = Buffer.concat([header, data]);
      call.send(fd, packet, packet.length, 0);
    },
    receive: () =>
      [...arrivals(fd, ip)]
        .filter(
          ({ data }) => data.length >= UDP_HEADER && data.readUInt16BE(0) === port && data.readUInt16BE(2) === port,
        )
        .map(({ data, ageMs }) => ({ data: data.subarray(UDP_HEADER), ageMs })),
    close: () => call.close(fd),
  };
}

/** ICMP pings to one host. The kernels reply and take the timestamps, so a slow agent does not skew the result. */
export interface Echo {
  /** Sends a ping. @returns the previous ping's round-trip time in milliseconds, if it was answered */
  ping(): number | undefined;
  close(): void;
}

/** Opens a raw ICMP socket to ping `ends.remote` from `ends.local`. @throws QuorateError PortNotOpened */
export function openEcho(ends: Omit<PortEnds, "port">): Echo {
  const ip = isIPv6(ends.local) ? IPV6 : IPV4;
  const { fd } = openRaw("ICMP", ip.icmp, ends);
  let last: { readonly id: Buffer; readonly sentAt: number } | undefined;
  return {
    ping() {
      let roundTripMs: number | undefined;
      for (const { data, ageMs } of arrivals(fd, ip))
        if (data[0] === ip.echoReply && last?.id.equals(data.subarray(4)))
          roundTripMs ??= Math.max(0, performance.now() - ageMs - last.sentAt);
      // An ICMP echo request has a type, code and checksum, then four bytes of id and sequence that the reply repeats.
      const id = randomBytes(4);
      const packet = Buffer.concat([Buffer.of(ip.echo, 0, 0, 0), id]);
      // Compute the ICMP checksum for IPv4. With IPv6, the kernel overwrites it.
      const sum = (ip.echo << 8) + id.readUInt16BE(0) + id.readUInt16BE(2);
      packet.writeUInt16BE(0xffff - (sum % 0xffff || 0xffff), 2);
      last = { id, sentAt: performance.now() };
      call.send(fd, packet, packet.length, 0);
      return roundTripMs;
    },
    close: () => call.close(fd),
  };
}

/** Opens a raw IP socket from `local` to `remote`. @param name the protocol's name, for error messages */
function openRaw(name: string, protocol: number, { local, remote }: Omit<PortEnds, "port">) {
  const ip = isIPv6(local) ? IPV6 : IPV4;
  const check = (what: string, result: number) => {
    if (result >= 0) return;
    const problem = `${name} cannot be used from ${local} to ${remote}: ${what}: ${lastError()}`;
    throw new QuorateError("PortNotOpened", `${problem}; check the addresses and routes of this host`);
  };
  const [from, to] = [socketAddress(local), socketAddress(remote)];
  const fd: number = call.socket(ip.family, RAW | NOT_BLOCKING | CLOSED_ON_EXEC, protocol);
  check("socket", fd);
  const connect = () => check("connect", call.connect(fd, to, to.length));
  try {
    if (ip === IPV6 && protocol === UDP)
      check("setsockopt", call.setsockopt(fd, ip.level, IPV6_CHECKSUM, int32(CHECKSUM_AT), 4));
    check("bind", call.bind(fd, from, from.length));
    connect();
  } catch (error) {
    call.close(fd);
    throw error;
  }
  // The first SIOCGSTAMP returns nothing, but enables timestamping on the socket.
  call.ioctl(fd, READ_TIMESTAMP, Buffer.alloc(16));
  return { fd, connect, check };
}

/** Yields the pending packets, without their IP headers. */
function* arrivals(fd: number, ip: typeof IPV4): Generator<Arrival> {
  const buffer = Buffer.allocUnsafe(LARGEST_PACKET);
  for (let read = 0; read < MOST_AT_ONCE; read++) {
    const length = Number(call.recv(fd, buffer, buffer.length, 0));
    if (length < 0 && koffi.errno() === koffi.os.errno.EAGAIN) return;
    // Skip errors other than EAGAIN: they concern a packet that was sent earlier, and are reported only once.
    if (length < 0) continue;
    const ageMs = ageOfLast(fd);
    // Strip the IP header, which a raw socket delivers only for IPv4. Its IHL field counts words of four bytes.
    const packet = buffer.subarray(ip === IPV4 ? (buffer.readUInt8() & 15) * 4 : 0, length);
    yield { data: Buffer.from(packet), ageMs };
  }
}

/** How long ago the kernel got the packet that was read last. */
function ageOfLast(fd: number): number {
  const [arrived, now] = [Buffer.alloc(16), Buffer.alloc(16)];
  if (call.ioctl(fd, READ_TIMESTAMP, arrived) < 0) return 0;
  call.clock(REAL_TIME, now);
  const seconds = Number(now.readBigInt64LE(0) - arrived.readBigInt64LE(0));
  // The packet's timestamp has microseconds, and the clock has nanoseconds.
  return Math.max(0, seconds * 1e3 + Number(now.readBigInt64LE(8)) / 1e6 - Number(arrived.readBigInt64LE(8)) / 1e3);
}

/** The header of an empty datagram. A zero checksum means none in IPv4; in IPv6, the kernel fills it in. */
function udpHeader(port: number): Buffer {
  const header = Buffer.alloc(UDP_HEADER);
  header.writeUInt16BE(port, 0);
  header.writeUInt16BE(port, 2);
  header.writeUInt16BE(UDP_HEADER, 4);
  return header;
}

/** A struct sockaddr_in or sockaddr_in6. Raw sockets have no ports. */
function socketAddress(address: string): Buffer {
  const ip = isIPv6(address) ? IPV6 : IPV4;
  const bytes = Buffer.alloc(ip === IPV6 ? 28 : 16);
  bytes.writeUInt16LE(ip.family);
  if (ip === IPV6) bytes.set(bytesOfIPv6(address), 8);
  else bytes.set(address.split(".").map(Number), 4);
  return bytes;
}

function bytesOfIPv6(address: string): Buffer {
  // The URL parser normalizes the address, and converts a dotted IPv4 suffix to hexadecimal.
  const [head = "", tail = ""] = new URL(`http://[${address}]`).hostname.slice(1, -1).split("::");
  const [before, after] = [head, tail].map((part) => part.split(":").filter((group) => group !== "")) as [
    string[],
    string[],
  ];
  const zeros = Array<string>(8 - before.length - after.length).fill("0");
  return Buffer.from([...before, ...zeros, ...after].map((group) => group.padStart(4, "0")).join(""), "hex");
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value);
  return bytes;
}
