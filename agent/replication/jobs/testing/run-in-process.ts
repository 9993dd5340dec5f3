import { readFileSync } from "node:fs";
import type { TlsIdentity } from "../../../peer/index.ts";
import { openStorage } from "../../../storage/drivers/testing/open-storage.ts";
import { hostAt, underTest } from "../../../storage/drivers/testing/under-test.ts";
import { type ReplicationRequest, replicate } from "../index.ts";
import { TransferClient } from "../transfer/index.ts";

/** The JSON on standard input of this program, which performs one run in a process that a test can kill. */
interface Order {
  readonly reach: Parameters<typeof hostAt>[0];
  readonly identity: TlsIdentity;
  readonly port: number;
  readonly request: ReplicationRequest;
}

const order = JSON.parse(readFileSync(0, "utf8")) as Order;
const host = hostAt(order.reach);
const storage = openStorage(host, underTest.storage);
await replicate(order.request, {
  host,
  storage: () => storage,
  target: new TransferClient({ node: "n2", addresses: ["127.0.0.1"], port: order.port, identity: order.identity }),
  quiesce: async () => async () => {},
  record: async () => {},
});
