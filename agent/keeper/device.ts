import { closeSync, constants, openSync, readFileSync, realpathSync, writeSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { attempt } from "./attempt.ts";
import { ioctl } from "./libc.ts";

/** A watchdog device of the kernel (Documentation/watchdog/watchdog-api), or a test double. */
export interface WatchdogDevice {
  /** Reads the watchdog's properties from sysfs, without opening it. */
  facts(): WatchdogFacts;
  /** Opens the device, which starts its timer. @throws Error */
  open(): OpenWatchdog;
  /** Wraps the watchdog's file descriptor that systemd kept open after a previous keeper process exited. */
  adopt(fd: number): OpenWatchdog;
}

/** Properties of a watchdog device. Undefined means unknown. */
export interface WatchdogFacts {
  identity?: string | undefined;
  timeoutSeconds?: number | undefined;
  /** How long before the timeout the driver raises an alarm, which may panic the kernel. Absent if disabled. */
  pretimeoutSeconds?: number | undefined;
  /** Whether the watchdog resets the host on timeout. False if its driver is configured to take no action. */
  resets?: boolean | undefined;
  nowayout?: boolean | undefined;
  /** The device supports magic close: closing disarms it only after the character V was written. */
  magicClose?: boolean | undefined;
  active?: boolean | undefined;
}

export interface OpenWatchdog {
  readonly fd: number;
  facts(): WatchdogFacts;
  /** Disables the pretimeout and sets the timeout. @returns the effective timeout, if the device reports it */
  setTimeout(seconds: number): number | undefined;
  /** Restarts the watchdog's timer. @throws Error */
  pet(): void;
  /**
   * Disarms the watchdog: writes "V", then closes systemd's descriptor (through `drop`) and this one.
   * @returns false if sysfs still shows the watchdog as active after two seconds
   * @throws Error if closing fails; the device is then still open and armed
   */
  magicClose(drop: () => void): Promise<boolean>;
  /** Closes the watchdog device without disarming it. The kernel treats that close as one more pet. */
  abandon(): void;
}

const GETSUPPORT = 0x80285700;
const SETTIMEOUT = 0xc0045706;
const GETTIMEOUT = 0x80045707;
const SETPRETIMEOUT = 0xc0045708;
const GETPRETIMEOUT = 0x80045709;
const OPTION_MAGICCLOSE = 0x0100;
const CLOSE_LIMIT_MS = 2000;

/** Runs an ioctl on the watchdog. Returns false if it is unsupported; other faults surface at the next pet. */
type Control = (fd: number, request: number, argument: Buffer) => boolean;

/** The watchdog device at `path`, not yet opened. @param sysfs normally /sys/class/watchdog */
export function watchdogDevice(path: string, sysfs: string, control: Control = tryIoctl): WatchdogDevice {
  const facts = () => sysfsFacts(`${sysfs}/${sysfsName(path)}`);
  const ipmi = join(sysfs, "../../module/ipmi_watchdog/parameters");
  // The IPMI watchdog has no entry in /sys/class/watchdog, so its properties come from its module parameters.
  const adopt = (fd: number) =>
    openWatchdog(fd, control, () => (supported(fd, control).identity === "IPMI" ? ipmiFacts(ipmi) : facts()));
  return {
    facts,
    // O_NONBLOCK keeps the keeper from hanging if the path is a FIFO instead of a device.
    open: () => adopt(openSync(path, constants.O_WRONLY | constants.O_NONBLOCK)),
    adopt,
  };
}

function openWatchdog(fd: number, control: Control, sysfs: () => WatchdogFacts): OpenWatchdog {
  const ask = (request: number, number = 0) => {
    const value = Buffer.alloc(4);
    value.writeInt32LE(number);
    return control(fd, request, value) ? value.readInt32LE() : undefined;
  };
  return {
    fd,
    facts() {
      const pretimeoutSeconds = ask(GETPRETIMEOUT);
      return { ...sysfs(), ...supported(fd, control), ...(pretimeoutSeconds ? { pretimeoutSeconds } : {}) };
    },
    setTimeout(seconds) {
      // Disable the pretimeout: by default, HPE's hpwdt driver panics the kernel 9 s before the watchdog's timeout.
      if (ask(GETPRETIMEOUT)) ask(SETPRETIMEOUT, 0);
      ask(SETTIMEOUT, seconds);
      return ask(GETTIMEOUT) ?? sysfs().timeoutSeconds;
    },
    pet: () => void writeSync(fd, "."),
    async magicClose(drop) {
      writeSync(fd, "V");
      drop();
      closeSync(fd);
      for (let waited = 0; sysfs().active === true; waited += 50) {
        if (waited >= CLOSE_LIMIT_MS) return false;
        await delay(50);
      }
      return true;
    },
    abandon: () => closeSync(fd),
  };
}

/** Reads the watchdog's identity and magic close support with WDIOC_GETSUPPORT, which takes precedence over sysfs. */
function supported(fd: number, control: Control): WatchdogFacts {
  const info = Buffer.alloc(40);
  if (!control(fd, GETSUPPORT, info)) return {};
  const [identity] = info.toString("latin1", 8).split("\0");
  // The IPMI driver supports magic close, although it does not report the WDIOF_MAGICCLOSE flag.
  return { identity, magicClose: identity === "IPMI" || (info.readUInt32LE(0) & OPTION_MAGICCLOSE) !== 0 };
}

function tryIoctl(fd: number, request: number, argument: Buffer): boolean {
  return attempt(() => ioctl(fd, request, argument) ?? true) === true;
}

function sysfsName(path: string): string {
  // If the device does not exist yet, use the configured name.
  const name = basename(attempt(() => realpathSync(path)) ?? path);
  // /dev/watchdog is the legacy alias of watchdog0.
  return name === "watchdog" ? "watchdog0" : name;
}

function attribute(folder: string, name: string): string | undefined {
  return attempt(() => readFileSync(`${folder}/${name}`, "utf8").trim());
}

function ipmiFacts(parameters: string): WatchdogFacts {
  return {
    nowayout: attribute(parameters, "nowayout") === "Y",
    resets: ["reset", "power_cycle", "power_off"].includes(attribute(parameters, "action") ?? ""),
  };
}

function sysfsFacts(folder: string): WatchdogFacts {
  const read = <T>(name: string, meaning: (text: string) => T) => {
    const text = attribute(folder, name);
    return text === undefined ? undefined : meaning(text);
  };
  return {
    identity: attribute(folder, "identity"),
    timeoutSeconds: read("timeout", Number),
    nowayout: read("nowayout", (text) => text === "1"),
    magicClose: read("options", (text) => (Number(text) & OPTION_MAGICCLOSE) !== 0),
    active: read("state", (text) => text === "active"),
  };
}
