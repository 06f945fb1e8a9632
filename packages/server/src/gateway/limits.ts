const KIB = 1024;
const MIB = 1024 * KIB;

/** Bounds of the JSON gateway. Etcd's has none of its own: its gRPC client and server have some. */
export interface GatewayLimits {
  /** Calls with one answer under way on this member; more are refused. */
  readonly openCallsMax: number;
  /** The same for calls that last: a client of JSON has one for each watch, and each wait for a lock. */
  readonly lastingCallsMax: number;
  /** Bytes of requests that are not whole yet, of all calls; more are refused. */
  readonly heldBodyBytesMax: number;
  /**
   * JSON of one message beyond twice the bytes that the message may have, for names and spaces;
   * base64 takes a third more than what it stands for.
   */
  readonly valueExtraBytes: number;
  /** From the head of a unary call to the end of its body. Source: Node's requestTimeout. */
  readonly bodyTimeoutMs: number;
  /** So much of a message becomes JSON in one go, in a few milliseconds. */
  readonly jsonPieceBytes: number;
  /** Such pieces are made for this long in one turn of the event loop. */
  readonly jsonTurnMs: number;
  /** Of single answers that wait to become JSON; beyond it long reads wait, too. */
  readonly jsonWaitingBytesMax: number;
  /** Encoded reply of one message: it becomes up to eight times as many bytes of JSON. */
  readonly replyBytesMax: number;
  /** JSON that a stream's client has not read, above which its call fails. */
  readonly streamQueueBytesMax: number;
  /** Messages of a stream's client that wait for the handler, above which the call fails. */
  readonly streamWaitingBytesMax: number;
}

export const gatewayLimits: GatewayLimits = {
  openCallsMax: 4_096,
  lastingCallsMax: 65_536,
  heldBodyBytesMax: 256 * MIB,
  valueExtraBytes: 64 * KIB,
  bodyTimeoutMs: 300_000,
  jsonPieceBytes: 64 * KIB,
  jsonTurnMs: 10,
  jsonWaitingBytesMax: 16 * MIB,
  replyBytesMax: 16 * MIB,
  streamQueueBytesMax: 64 * MIB,
  streamWaitingBytesMax: 8 * MIB,
};
