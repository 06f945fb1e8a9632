import { nodeClock } from "@kvorum/base/node";

/**
 * Defers the stream's `cancel` to the next event-loop turn. If a stream is cancelled in the turn
 * that created it, grpc-js 1.14 still sends it and never ends it, which keeps the process alive.
 * Source: ResolvingCall.getConfig.
 */
export function deferCancel(stream: { cancel(): void }): void {
  const cancel = stream.cancel.bind(stream);
  stream.cancel = () => nodeClock.soon(cancel);
}
