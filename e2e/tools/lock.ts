import { linkSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { systemClock } from "../../lib/clock.ts";
import { identifyProcess, type ProcessIdentity, processLives } from "./process-identity.ts";

let counter = 0;

/**
 * Runs `work` under a lock file shared by the processes of this machine. A dead holder's lock is taken over. `onWait`
 * is called once, with the holder's pid.
 *
 * Two processes that take over at the same instant may both proceed. So `work` must end in an atomic rename, which
 * makes running it twice harmless.
 */
export async function withLock<T>(file: string, onWait: (holder: number) => void, work: () => Promise<T>): Promise<T> {
  const own = `${file}.${process.pid}.${counter++}`;
  writeFileSync(own, JSON.stringify(identifyProcess(process.pid)));
  try {
    let told = false;
    while (!acquired(own, file)) {
      const holder = readHolder(file);
      if (holder === undefined || !processLives(holder)) {
        rmSync(file, { force: true });
        continue;
      }
      if (!told) onWait(holder.pid);
      told = true;
      await systemClock.sleep(300);
    }
    try {
      return await work();
    } finally {
      rmSync(file, { force: true });
    }
  } finally {
    rmSync(own, { force: true });
  }
}

/** Tries to take the lock with a hard link, which is atomic, so that no process reads a half-written lock file. */
function acquired(own: string, file: string): boolean {
  try {
    linkSync(own, file);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}

function readHolder(file: string): ProcessIdentity | undefined {
  try {
    return JSON.parse(readFileSync(file, "utf8")) as ProcessIdentity;
  } catch {
    return undefined;
  }
}
