/** A Debian guest that writes numbered records for an HTTP client. */

import { systemClock as clock } from "../../lib/clock.ts";
import { type Lab, waitFor } from "../lab/index.ts";

const PAUSE_MS = 200;
/** Long enough for an emulated machine on a busy host. A refused or reset connection fails at once. */
const REQUEST_MS = 120_000;

/**
 * A POST appends a record of 4 KiB, and answers when it is on the disk. A GET counts the intact records on the disk, up
 * to the first gap.
 */
const SERVER = `
import os, socketserver
from http.server import BaseHTTPRequestHandler
disk = os.open("/var/records", os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_SYNC)
record = lambda number: b"%15d\\n" % number * 256
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        number = int(self.rfile.read(int(self.headers["Content-Length"])))
        os.write(disk, record(number))
        self.answer(number)
    def do_GET(self):
        os.posix_fadvise(disk, 0, 0, os.POSIX_FADV_DONTNEED)
        count = 0
        while os.pread(disk, 4096, 4096 * count) == record(count + 1): count += 1
        self.answer(count)
    def answer(self, number):
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n%d" % number)
socketserver.TCPServer(("", 80), Handler).serve_forever()
`;

/** A shell script for root, which starts the server now and at each boot. */
export const INSTALL_SERVER = `cat >/usr/local/bin/records.py <<'END'${SERVER}END
cat >/etc/systemd/system/records.service <<'END'
[Service]
ExecStart=/usr/bin/python3 /usr/local/bin/records.py
[Install]
WantedBy=multi-user.target
END
systemctl enable --now records.service
sync`;

/** Sends one request for each record, and repeats none. */
export class HttpRecords {
  acknowledged = 0;
  slowestMs = 0;
  readonly #lab: Lab;
  readonly #url: string;
  #failure: unknown;
  #isStopped = false;

  constructor(lab: Lab, address: string) {
    this.#lab = lab;
    this.#url = `http://${address}/`;
  }

  start(): void {
    this.#write().catch((error: unknown) => (this.#failure = error));
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Waits for more records. @throws if any request has failed */
  async requireProgress(): Promise<void> {
    const from = this.acknowledged;
    await waitFor(() => this.#failure !== undefined || this.acknowledged > from + 2, 4 * REQUEST_MS, "more records");
    if (this.#failure !== undefined) throw this.#failure;
  }

  async countOnDisk(): Promise<number> {
    return Number(await this.#request());
  }

  async #write(): Promise<void> {
    while (!this.#isStopped) {
      const [next, began] = [`${this.acknowledged + 1}`, clock.elapsedMs()];
      const answer = await this.#request("--post-data", next);
      if (answer !== next) throw new Error(`record ${next}: the guest answered "${answer}"`);
      this.acknowledged++;
      this.slowestMs = Math.max(this.slowestMs, Math.round(clock.elapsedMs() - began));
      await clock.sleep(PAUSE_MS);
    }
  }

  async #request(...flags: string[]): Promise<string> {
    const args = ["wget", "-q", "-Y", "off", "-O", "-", ...flags, this.#url];
    return (await this.#lab.run("busybox", args, { timeoutMs: REQUEST_MS })).stdout;
  }
}
