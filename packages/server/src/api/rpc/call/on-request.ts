import { NO_REQUEST_MESSAGE, Status, type StreamCall } from "@kvorum/grpc";
import { failWith } from "./guard.ts";

/**
 * For a server-streaming method: passes its one request to `handle`, and fails the call if `handle`
 * throws. A call that ends without a request is refused, as in grpc-go.
 */
export function onRequest(call: StreamCall, handle: (message: Buffer) => void): void {
  call.onHalfClose = () => call.fail(Status.INTERNAL, NO_REQUEST_MESSAGE);
  call.onMessage = (message) => {
    // Ignore further messages, but keep a handler: `failUndecodable` detects a stream by it.
    call.onMessage = () => {};
    call.onHalfClose = undefined;
    try {
      handle(message);
    } catch (error) {
      failWith(call, error);
    }
  };
}
