import type { Timer } from "@kvorum/base";
import { Status, type StatusCode, type StreamCall, type UnaryCall } from "@kvorum/grpc";
import type { CallContext } from "./call-context.ts";
import type { Refusal } from "./refusal.ts";

const DEADLINE: Refusal = {
  code: Status.DEADLINE_EXCEEDED,
  message: "context deadline exceeded",
};

/** The call that ends, and what its deadline does. */
export interface CallEndOptions {
  readonly call: UnaryCall | StreamCall;
  /** Responds to a call whose deadline passed. */
  readonly onDeadline: (refusal: Refusal) => void;
}

/** Ensures that a call ends only once, and notifies its observer if its handler was called. */
export class CallEnd {
  readonly #context: CallContext;
  readonly #options: CallEndOptions;
  readonly #timer: Timer | undefined;
  #hasBegun = false;
  #isOver = false;
  #isCancelled = false;

  constructor(context: CallContext, options: CallEndOptions) {
    this.#context = context;
    this.#options = options;
    const { clock, deadlineMs } = context;
    if (deadlineMs === Number.POSITIVE_INFINITY) return;
    const leftMs = Math.max(0, deadlineMs - clock.nowMs());
    this.#timer = clock.after(leftMs, () => this.#expire());
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get isCancelled(): boolean {
    return this.#isCancelled;
  }

  /** The handler was called. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** @returns whether the handler should be called now: not when the deadline has passed */
  begin(): boolean {
    const { clock, deadlineMs } = this.#context;
    if (clock.nowMs() >= deadlineMs) this.#expire();
    this.#hasBegun = !this.#isOver;
    return this.#hasBegun;
  }

  /** @returns false when the call is over already, and must get no response */
  finish(code: StatusCode, message = ""): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#timer?.clear();
    const { route, onOver } = this.#context;
    if (this.#hasBegun) route.method.observer?.ended(this.#options.call, code, message);
    onOver();
    return true;
  }

  /** Like `finish`, but also notifies the handler, which is still running. */
  cancel(code: StatusCode, message = ""): boolean {
    if (this.#isOver) return false;
    this.#isCancelled = true;
    this.finish(code, message);
    this.#options.call.onCancel?.();
    return true;
  }

  #expire(): void {
    if (this.cancel(DEADLINE.code)) this.#options.onDeadline(DEADLINE);
  }
}
