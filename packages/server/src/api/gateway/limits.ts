import { RESPONSE_BYTES_MAX, type TransportLimits } from "@kvorum/grpc";

const KIB = 1024;
const MIB = 1024 * KIB;

/** Limits of the JSON gateway. etcd's gateway has only those of its gRPC client and server. */
export interface GatewayLimits {
  /** Short-lived calls in flight on this member. More are refused. */
  readonly openCallsMax: number;
  /** The same for long-lived calls: a JSON client has one per watch and one per wait for a lock. */
  readonly longLivedCallsMax: number;
  /** Bytes of incomplete requests, over all calls. More are refused. */
  readonly heldBodyBytesMax: number;
  /** Items in all lists of one request. */
  readonly listItemsMax: number;
  /** Memory of unread responses above which no more are made; see `UnreadJson`. */
  readonly unreadBytesMax: number;
  /** A body shorter than this is read at once, however much others have sent; see `PacedBody`. */
  readonly lightChunkBytes: number;
  /** A longer body waits for the upload budget. Source: as over gRPC. */
  readonly largeBodyBytes: number;
  /** What such a body counts for if it does not declare its length. Source: as over HTTP/2. */
  readonly unknownBodyBytes: number;
  /** The upload budget; see `UploadBudget`. Source: half of `heldBodyBytesMax`. */
  readonly uploadsBytesMax: number;
  /**
   * A message's JSON may be twice the message size limit plus this much, for names and spaces;
   * base64 is a third larger than the bytes it encodes.
   */
  readonly valueExtraBytes: number;
  /** From the head of a unary call to the end of its body. Source: Node's requestTimeout. */
  readonly bodyTimeoutMs: number;
  /** Bytes of a message that are converted to JSON as one chunk, in a few milliseconds. */
  readonly jsonPieceBytes: number;
  /** The time slice for converting such chunks in one turn of the event loop. */
  readonly jsonTurnMs: number;
  /** Bytes of unary responses waiting for conversion to JSON; above this, long reads wait too. */
  readonly jsonWaitingBytesMax: number;
  /**
   * An encoded unary response up to this length is converted whole, so that it has a Content-Length
   * and can't break off. A longer one is streamed. JSON takes up to eight times as many bytes.
   */
  readonly wholeResponseBytesMax: number;
  /** The same for a message of a stream, which clients expect in one HTTP/1.1 chunk. */
  readonly wholeMessageBytesMax: number;
  /** Encoded bytes of a streamed message that are converted before the next write to the client. */
  readonly jsonStepBytes: number;
  /**
   * With more streamed responses in flight, new reads start with one step's bytes, not megabytes.
   */
  readonly slackStreamedResponsesMax: number;
  /** With fewer, they start with at most this. */
  readonly firstChunkBytesMax: number;
  /** A longer encoded range or message of a stream is refused. Source: as over gRPC. */
  readonly responseBytesMax: number;
  /** Bytes of JSON that a stream's client has not read. Above this, the call fails. */
  readonly streamQueueBytesMax: number;
  /**
   * Bytes of a stream's incoming messages that wait for the handler. Above this, the call fails.
   */
  readonly streamWaitingBytesMax: number;
}

export const gatewayLimits: GatewayLimits = {
  openCallsMax: 4_096,
  longLivedCallsMax: 65_536,
  heldBodyBytesMax: 256 * MIB,
  listItemsMax: Number.POSITIVE_INFINITY,
  unreadBytesMax: Number.POSITIVE_INFINITY,
  lightChunkBytes: 4 * KIB,
  largeBodyBytes: 64 * KIB,
  unknownBodyBytes: MIB,
  uploadsBytesMax: 128 * MIB,
  valueExtraBytes: 64 * KIB,
  bodyTimeoutMs: 300_000,
  jsonPieceBytes: 64 * KIB,
  jsonTurnMs: 10,
  jsonWaitingBytesMax: 16 * MIB,
  wholeResponseBytesMax: 16 * MIB,
  wholeMessageBytesMax: 64 * MIB,
  jsonStepBytes: 256 * KIB,
  slackStreamedResponsesMax: 8,
  firstChunkBytesMax: Number.POSITIVE_INFINITY,
  responseBytesMax: RESPONSE_BYTES_MAX,
  streamQueueBytesMax: 64 * MIB,
  streamWaitingBytesMax: 8 * MIB,
};

/** The limits that follow the member's memory, as fractions of the transport's. */
export function gatewayLimitsOf(
  { uploadsBytesMax, requestsBytesMax, unreadBytesMax }: TransportLimits,
  listItemsMax: number,
): Partial<GatewayLimits> {
  return {
    listItemsMax,
    uploadsBytesMax,
    heldBodyBytesMax: Math.min(gatewayLimits.heldBodyBytesMax, requestsBytesMax / 2),
    unreadBytesMax: unreadBytesMax / 2,
    firstChunkBytesMax: unreadBytesMax / 32,
    jsonWaitingBytesMax: Math.min(gatewayLimits.jsonWaitingBytesMax, unreadBytesMax / 16),
    wholeResponseBytesMax: Math.min(gatewayLimits.wholeResponseBytesMax, unreadBytesMax / 32),
    wholeMessageBytesMax: Math.min(gatewayLimits.wholeMessageBytesMax, unreadBytesMax / 8),
  };
}
