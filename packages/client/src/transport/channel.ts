import { closedError } from "../client-error.ts";
import type { ClientOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import type { InProcessCarrier } from "./carrier.ts";
import { GrpcCall, type GrpcCallOptions, type MessageLimits } from "./grpc-call.ts";
import type { Method } from "./method.ts";

export type ChannelState = "idle" | "dialing" | "ready" | "failed" | "closed";

/** Carries the calls to one endpoint: an `Http2Channel` or an `InProcessChannel`. */
export interface Channel {
  readonly state: ChannelState;
  /** Whether its latest finished dial has failed. */
  readonly hasFailed: boolean;
  /** Begins to dial if the channel is idle. @returns the state after that */
  connect(): Exclude<ChannelState, "idle">;
  /** Begins a call. A failure to connect is reported through its `onEnd`. */
  call<Request, Response>(
    method: Method<Request, Response>,
    options: GrpcCallOptions,
  ): GrpcCall<Request, Response>;
  /** Resolves when the current dial has ended, or after `waitMs`. */
  whileDialing(waitMs: number): Promise<void>;
  /** Fails its calls as "CLOSED", and ends its connections and its dial. */
  close(): void;
}

/** The channel to a member in the same process. It has nothing to dial, so it is always ready. */
export class InProcessChannel implements Channel {
  readonly hasFailed = false;
  state: "ready" | "closed" = "ready";
  readonly #carrier: InProcessCarrier;
  readonly #messageLimits: MessageLimits;

  constructor(carrier: InProcessCarrier, options: ClientOptions) {
    this.#carrier = carrier;
    this.#messageLimits = messageLimitsOf(options);
  }

  connect(): "ready" | "closed" {
    return this.state;
  }

  call<Request, Response>(
    method: Method<Request, Response>,
    options: GrpcCallOptions,
  ): GrpcCall<Request, Response> {
    const call = new GrpcCall(method, options, this.#messageLimits);
    if (this.state === "ready") call.start(this.#carrier);
    else call.fail(closedError());
    return call;
  }

  async whileDialing(): Promise<void> {}

  close(): void {
    this.state = "closed";
    for (const call of this.#carrier.close()) call.fail(closedError());
  }
}

export function messageLimitsOf(options: ClientOptions): MessageLimits {
  const orNone = (bytes: number) => (Number(bytes) === -1 ? Number.POSITIVE_INFINITY : bytes);
  return {
    sendBytesMax: orNone(options.sendBytesMax ?? limits.sendBytesMax),
    receiveBytesMax: orNone(options.receiveBytesMax ?? -1),
  };
}
