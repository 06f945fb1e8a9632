// The boundary between a call and what carries its encoded messages. There are two carriers: an
// HTTP/2 connection, and a member in the same process.
import type { IncomingHttpHeaders } from "node:http2";
import type { ClientError } from "../client-error.ts";

/** Header names, in lower case, with their values. */
export type Metadata = Readonly<Record<string, string>>;

export interface Carrier {
  /** Opens a stream for the call. If that is impossible, it fails the call instead. */
  open(call: StreamOwner): CallStream | undefined;
}

/** A client's connection to a member in the same process. */
export interface InProcessCarrier extends Carrier {
  open(call: StreamOwner): CallStream;
  /** The client has closed. @returns its calls that have not ended */
  close(): StreamOwner[];
}

/** One call's stream. It calls its owner back only after the method that the owner has called. */
export interface CallStream {
  /**
   * The stream may keep the message, but must not change it: a retry sends it again.
   * @returns false if the owner should wait for `drained`
   */
  sendRequest(message: Uint8Array): boolean;
  endRequests(): void;
  /** Applies backpressure to the server. Messages that have arrived may still be delivered. */
  pauseResponses(): void;
  resumeResponses(): void;
  /** The client has ended the call. */
  reset(): void;
}

/** A call, as its stream sees it. */
export interface StreamOwner {
  /** "/package.Service/Method" */
  readonly path: string;
  readonly metadata: Metadata;
  /** The time until the call's deadline; Infinity without one. */
  readonly leftMs: number;
  readonly isBidirectional: boolean;
  readonly isEnded: boolean;
  readonly onMetadata: ((headers: IncomingHttpHeaders) => void) | undefined;
  /** More requests may be sent. */
  drained(): void;
  /** Whether the call takes a response of this length. If not, it has ended. */
  accepts(length: number): boolean;
  /** Takes over a response's memory. @returns false if the call has ended */
  deliver(message: Buffer): boolean;
  /** The server has ended the call with this gRPC status, and the stream is closed. */
  finish(code: number, message: string): void;
  /** The call has ended without a status. The owner resets the stream. */
  fail(error: ClientError): void;
}
