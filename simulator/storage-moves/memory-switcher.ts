/**
 * Simulates the QEMU block mirrors that move a running machine's disks to another storage. As in QEMU, they and the
 * pause for switching disks belong to the machine's process, and survive an agent restart.
 */
import type { DiskMirrors, DiskSwitcher } from "../../agent/guests/drivers/index.ts";
import { QuorateError } from "../../lib/errors.ts";
import type { Disks, Mirror, OpenDisks } from "../disks/disks.ts";
import { volumeAt } from "../disks/pool.ts";
import { TORN } from "../disks/records.ts";
import type { Guests } from "../guests.ts";
import type { Process } from "../process.ts";
import type { MoveStep } from "./steps.ts";

interface SwitcherParts {
  readonly guests: Guests;
  readonly disks: Disks;
  readonly node: string;
  readonly agent: Process;
}

const COMMAND_MS = 5;
const MIRROR_MS = 2_000;

export class MemorySwitcher implements DiskSwitcher {
  readonly #parts: SwitcherParts;

  constructor(parts: SwitcherParts) {
    this.#parts = parts;
  }

  async volumes({ name }: { name: string }): Promise<ReadonlyMap<string, number>> {
    const { disks, node } = this.#parts;
    await this.#ask(name);
    const used = (disks.writers.get(name)?.volumes ?? []).flatMap((id) => disks.opened(name, node).find(id) ?? []);
    return new Map(used.map(({ id, sizeBytes }) => [id.volume, sizeBytes]));
  }

  async open({ name }: { name: string }, id: string): Promise<DiskMirrors> {
    const { disks, guests, node, agent } = this.#parts;
    const open = await this.#ask(name);
    const held = new Map<string, number>();
    const ask = async (step?: MoveStep) => {
      if (step !== undefined) disks.reached(step, name, node);
      if ((await this.#ask(name)) !== open) throw new QuorateError("GuestNotRunning", `${name} was restarted`);
      for (const { pool, target } of open.mirrors.values())
        if (pool.state !== "Available" || pool.find(target.id) !== target)
          throw new QuorateError("StorageFailed", `a mirror of ${name} to ${pool.storage} has failed`);
    };
    const contentOf = ({ target, hasGaps }: Mirror) =>
      hasGaps ? TORN : disks.opened(name, node).find(target.id)?.content;
    const untilReady = async (signal: AbortSignal) => {
      const ms = Math.max(0, ...[...open.mirrors.values()].map(({ readyAt }) => readyAt - agent.time.now));
      await agent.sleep(ms + COMMAND_MS, signal);
      await ask();
    };
    return {
      hold: async (volumes) => {
        await ask();
        for (const volume of volumes) held.set(volume, disks.pool(node).world.next());
      },
      start: async (targets) => {
        await ask("copy");
        for (const { volume, path } of targets) {
          if (open.mirrors.has(volume)) throw new QuorateError("Locked", `${volume} of ${name} has a mirror already`);
          const place = volumeAt(path);
          const pool = disks.pool(node, place.storage);
          const target = Object.assign(pool.get(place.id), { content: TORN });
          const hasGaps = (target.syncBegan ?? 0) < (held.get(volume) ?? 0);
          open.mirrors.set(volume, { pool, target, hasGaps, readyAt: agent.time.now + MIRROR_MS });
        }
      },
      progress: async () => {
        await ask();
        const progressOf = ({ readyAt, target: { sizeBytes } }: Mirror) => ({
          leftBytes: Math.ceil((sizeBytes * Math.max(0, readyAt - agent.time.now)) / MIRROR_MS),
          totalBytes: sizeBytes,
        });
        return new Map([...open.mirrors].map(([volume, mirror]) => [volume, progressOf(mirror)]));
      },
      drain: async (signal) => {
        await ask("drain");
        await untilReady(signal);
        for (const mirror of open.mirrors.values()) mirror.target.cached = { content: contentOf(mirror) };
      },
      switchOver: async (signal) => {
        await ask("switch");
        open.isPaused ||= guests.pause(name, node);
        await untilReady(signal);
        for (const [volume, mirror] of open.mirrors) {
          Object.assign(mirror.target, { content: contentOf(mirror), cached: undefined });
          open.storages.set(volume, mirror.pool.storage);
        }
        open.mirrors.clear();
        open.switchedIn = id;
        await ask("switched");
      },
      [Symbol.dispose]: () => undefined,
    };
  }

  async settle({ name }: { name: string }, id: string): Promise<boolean> {
    const open = await this.#askIfRunning(name);
    open?.mirrors.clear();
    return open?.switchedIn === id;
  }

  async resume({ name }: { name: string }, storages: Readonly<Record<string, string>>): Promise<void> {
    const { disks, guests, node } = this.#parts;
    if (disks.openOn(name, node)?.isPaused) disks.reached("resume", name, node);
    const open = await this.#askIfRunning(name);
    if (!open?.isPaused) return;
    const writer = disks.writers.get(name);
    const isWrong = Object.entries(storages).some(([volume, storage]) => open.storages.get(volume) !== storage);
    if (writer !== undefined && isWrong) disks.observer?.lacksDisks(writer, node);
    open.isPaused = false;
    if (guests.resume(name, node)) disks.resumed(name, node);
  }

  /** Simulates a QEMU monitor command. @returns the machine's open disks @throws if it hangs or is not running */
  async #ask(name: string): Promise<OpenDisks> {
    const open = await this.#askIfRunning(name);
    if (open === undefined) throw new QuorateError("GuestNotRunning", `${name} does not run on ${this.#parts.node}`);
    return open;
  }

  async #askIfRunning(name: string): Promise<OpenDisks | undefined> {
    const { disks, guests, node, agent } = this.#parts;
    await agent.sleep(COMMAND_MS);
    const open = disks.openOn(name, node);
    if (guests.hangs(name, node)) throw new QuorateError("CommandTimeout", `${name} does not answer`);
    return open;
  }
}
