/** The thread of `startProxies`. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { parentPort, workerData } from "node:worker_threads";
import { nodeClock } from "@kvorum/base/node";
import { addressOf } from "../wire/transport.ts";
import { DelayLine } from "./delay-line.ts";
import type { ProxyPlan } from "./start-proxies.ts";

const { routes, roundTripMs } = workerData as ProxyPlan;
const SOCKET = { noDelay: true, allowHalfOpen: true };

function carry(from: Socket, to: Socket): void {
  // An error closes both sockets, which tells the members; they dial again.
  pipeline(from, new DelayLine(nodeClock, () => roundTripMs / 2), to, () => {});
}

const listening = routes.map(({ peerAddress, proxyAddress }) => {
  const server = createServer(SOCKET, (outer) => {
    const inner = connect({ ...SOCKET, ...addressOf(peerAddress) });
    carry(outer, inner);
    carry(inner, outer);
  });
  return once(server.listen(addressOf(proxyAddress)), "listening");
});
// A port that is taken ends the thread with its error.
void Promise.all(listening).then(() => parentPort!.postMessage({ kind: "listening" }));
