/**
 * Asks the web server at an address 25 times a second, and prints a line for each answer. Each try has its own
 * connection, so none waits for a retransmission.
 */
import { get } from "node:http";

setInterval(() => {
  get({ host: process.argv[2], agent: false, signal: AbortSignal.timeout(900) }, (response) => {
    response.resume().on("error", () => {});
    console.log(response.statusCode);
  }).on("error", () => {});
}, 40);
