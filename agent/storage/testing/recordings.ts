import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { FakeHost } from "../../host/testing/fake-host.ts";

interface Recorded {
  readonly command: string;
  readonly exitCode: number;
  readonly stdout: readonly string[];
  readonly stderr: string;
}

/** For each file in `testdata` of the folder, a host that answers as that release of the tools has done. */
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
