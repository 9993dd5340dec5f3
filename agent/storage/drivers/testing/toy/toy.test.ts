import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { localHost } from "../../../../host/index.ts";
import { replicationConformance, storageConformance } from "../conformance.ts";
import { ToyStorage } from "./toy.ts";

const open = async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-toy-"));
  const [here, there] = ["here", "there"].map((name) => {
    mkdirSync(join(folder, name));
    return new ToyStorage(localHost(), { name: "tank", path: join(folder, name) });
  }) as [ToyStorage, ToyStorage];
  return { host: localHost(), here, there, close: async () => rmSync(folder, { recursive: true }) };
};

storageConformance("Toy", open);
replicationConformance("Toy", open);
