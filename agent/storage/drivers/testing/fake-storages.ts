import type { StorageDriver } from "../index.ts";
import { Storages } from "../index.ts";

/** A `Storages` whose drivers are stubs that the test supplies. */
export class FakeStorages extends Storages {
  played: (name: string) => object | undefined;

  constructor(played: (name: string) => object | undefined = () => undefined) {
    super({ host: undefined as never, node: "n1", cluster: () => undefined });
    this.played = played;
  }

  override of(name: string): StorageDriver | undefined {
    return this.played(name) as StorageDriver | undefined;
  }
}
