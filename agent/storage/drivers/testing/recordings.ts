import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { FakeHost } from "../../../host/testing/fake-host.ts";

interface Recorded {
  readonly command: string;
  readonly exitCode: number;
  readonly stdout: readonly string[];
  readonly stderr: string;
}

/** For each file in the folder's `testdata`, a fake host that replays the recorded output of that tool release. */
export function recordings(folder: string): { release: string; play: () => FakeHost }[] {
  return readdirSync(join(folder, "testdata")).map((file) => ({
    release: file.replace(".json", ""),
    play: () => {
      const host = new FakeHost();
      for (const { command, stdout, ...rest } of JSON.parse(
        readFileSync(join(folder, "testdata", file), "utf8"),
      ) as Recorded[])
        host.on(command.split(" "), { ...rest, stdout: stdout.join("\n") });
      return host;
    },
  }));
}
