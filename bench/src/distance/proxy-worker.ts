/** The thread of `startProxies`. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { parentPort, workerData } from "node:worker_threads";
import { nodeClock } from "@kvorum/base/node";
import { DelayLine } from "./delay-line.ts";
import type { ProxyPlan } from "./start-proxies.ts";

const { routes, roundTripMs } = workerData as ProxyPlan;
const host = "127.0.0.1";
const SOCKET = { noDelay: true, allowHalfOpen: true };

function carry(from: Socket, to: Socket): void {
  // An error closes both sockets, which tells the members; they dial again.
  pipeline(from, new DelayLine(nodeClock, () => roundTripMs / 2), to, () => {});
}

const listening = routes.map(({ peerPort, proxyPort }) => {
  const server = createServer(SOCKET, (outer) => {
    const inner = connect({ ...SOCKET, host, port: peerPort });
    carry(outer, inner);
    carry(inner, outer);
  });
  return once(server.listen(proxyPort, host), "listening");
});
// A port that is taken ends the thread with its error.
void Promise.all(listening).then(() => parentPort!.postMessage({ kind: "listening" }));
