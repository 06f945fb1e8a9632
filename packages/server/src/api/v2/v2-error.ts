/** The codes that responses carry, with their texts and statuses. Source: etcd's v2error. */
const CODES = {
  100: ["Key not found", 404],
  101: ["Compare failed", 412],
  102: ["Not a file", 403],
  104: ["Not a directory", 400],
  105: ["Key already exists", 412],
  107: ["Root is read only", 400],
  108: ["Directory not empty", 403],
  110: ["The request requires user authentication", 401],
  201: ["PrevValue is Required in POST form", 400],
  202: ["The given TTL in POST form is not a number", 400],
  203: ["The given index in POST form is not a number", 400],
  209: ["Invalid field", 400],
  210: ["Invalid POST form", 400],
  211: ["Value provided on refresh", 400],
  212: ["A TTL must be provided on refresh", 400],
  300: ["Raft Internal Error", 500],
  401: ["The event in requested index is outdated and cleared", 400],
} as const satisfies Readonly<Record<number, readonly [message: string, status: number]>>;

export type V2ErrorCode = keyof typeof CODES;

/** A refusal of /v2/keys. */
export class V2Error extends Error {
  readonly code: V2ErrorCode;
  readonly reason: string;
  /** Index of the last change; 0 when the request itself is wrong. */
  readonly index: number;

  constructor(code: V2ErrorCode, reason: string, index = 0) {
    super(`${CODES[code][0]} (${reason})`);
    this.code = code;
    this.reason = reason;
    this.index = index;
  }

  get status(): number {
    return CODES[this.code][1];
  }

  /** The fields of the response's body, in etcd's order. */
  toJSON() {
    return {
      errorCode: this.code,
      message: CODES[this.code][0],
      ...(this.reason === "" ? {} : { cause: this.reason }),
      index: this.index,
    };
  }
}
