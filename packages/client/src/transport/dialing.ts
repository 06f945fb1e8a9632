import { connectivityState, type Client as GrpcClient } from "@grpc/grpc-js";
import { nodeClock } from "@kvorum/base/node";

const { IDLE, CONNECTING, READY, SHUTDOWN, TRANSIENT_FAILURE } = connectivityState;

export function stateOf(channel: GrpcClient): connectivityState {
  return channel.getChannel().getConnectivityState(false);
}

export function hasRefused(channel: GrpcClient): boolean {
  return stateOf(channel) === TRANSIENT_FAILURE;
}

export function isShutDown(channel: GrpcClient): boolean {
  return stateOf(channel) === SHUTDOWN;
}

/** Whether a call on the channel would wait for a connection. Starts connecting if it is idle. */
export function isDialing(channel: GrpcClient): boolean {
  if (isShutDown(channel)) return false;
  const state = channel.getChannel().getConnectivityState(true);
  return state === IDLE || state === CONNECTING;
}

/**
 * Resolves when the connection is established or refused, or after `waitMs`. grpc-js alone would
 * wait for the system's timeout, and forever for a frozen process.
 */
export async function whileDialing(channel: GrpcClient, waitMs: number): Promise<void> {
  // grpc-js uses the real clock, whichever clock the client has.
  const untilMs = nodeClock.wallMs() + waitMs;
  const inner = channel.getChannel();
  for (let isLate = false; !isLate && isDialing(channel); ) {
    isLate = await new Promise<boolean>((resolve) => {
      const state = inner.getConnectivityState(false);
      inner.watchConnectivityState(state, untilMs, (error) => resolve(error !== undefined));
    });
  }
}

/**
 * Calls `onLoss` whenever the channel's connection ends or all its addresses fail, before any call
 * can make it dial again. Does not keep the process alive.
 */
export function watchLosses(channel: GrpcClient, onLoss: (kind: "ended" | "failed") => void): void {
  if (isShutDown(channel)) return;
  const before = stateOf(channel);
  channel.getChannel().watchConnectivityState(before, Number.POSITIVE_INFINITY, () => {
    const state = stateOf(channel);
    watchLosses(channel, onLoss);
    // A channel also falls back to IDLE while a slow lookup is in flight.
    if (before === READY && state === IDLE) onLoss("ended");
    else if (state === TRANSIENT_FAILURE) onLoss("failed");
  });
}
