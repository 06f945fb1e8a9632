import { NO_REQUEST_MESSAGE, Status, type StreamCall } from "@kvorum/grpc";
import { failWith } from "./guard.js";

/**
 * For a method that takes one request and answers with a stream: passes the request to `handle`, and
 * fails the call with what that throws. A call that ends without a request is refused, as in grpc-go.
 */
export function onRequest(call: StreamCall, handle: (message: Buffer) => void): void {
  call.onHalfClose = () => call.fail(Status.INTERNAL, NO_REQUEST_MESSAGE);
  call.onMessage = (message) => {
    // Further messages are ignored. Not undefined: `failUndecodable` knows a stream by it.
    call.onMessage = () => {};
    call.onHalfClose = undefined;
    try {
      handle(message);
    } catch (error) {
      failWith(call, error);
    }
  };
}
