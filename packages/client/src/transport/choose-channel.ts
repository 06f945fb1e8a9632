import type { Client as GrpcClient } from "@grpc/grpc-js";
import type { Clock } from "@kvorum/base";
import { canceledError, closedError, silentError } from "../client-error.js";
import { limits } from "../limits.js";
import type { Call } from "./call.js";
import type { Connections, Use } from "./connections.js";
import { isDialing, isShutDown, whileDialing } from "./dialing.js";

/**
 * Picks the channel for an attempt. With several endpoints, it picks one that has connected or
 * refused, so that the call does not wait for a silent one. Nothing is sent meanwhile.
 * @throws ClientError
 */
export async function chooseChannel(
  call: Call,
  use: Use,
  { clock, connections }: { readonly clock: Clock; readonly connections: Connections },
): Promise<GrpcClient> {
  const hasChoice = connections.hasChoice(call.endpoint);
  const { deadlineMs = Number.POSITIVE_INFINITY } = call;
  for (let waitedMs = 0; ; waitedMs += limits.nextDialMs) {
    // After the dial timeout, prefer any established connection to a pending one.
    const isPatient = waitedMs < limits.dialTimeoutMs;
    const channel = connections.pick(call.endpoint, isPatient ? use : "call", call.isBusy);
    if (!hasChoice || !isDialing(channel)) return channel;
    await whileDialing(channel, Math.min(limits.nextDialMs, deadlineMs - clock.nowMs()));
    if (connections.isClosed) throw closedError();
    if (isShutDown(channel)) continue;
    if (!isDialing(channel)) return channel;
    connections.wasSlow(channel);
    if (call.signal?.aborted) throw canceledError(call.signal.reason);
    // grpc-js then fails the call with its own deadline error.
    if (clock.nowMs() >= deadlineMs) return channel;
    if (call.deadlineMs === undefined && waitedMs >= limits.connectTimeoutMs) throw silentError();
  }
}
