import type { ClientError } from "../client-error.ts";
import type { LeaseKeepAliveResponse } from "../responses.ts";
import type { KeepListener, LeaseKeeper } from "./lease-keeper.ts";

/**
 * Keeps one lease alive, whether or not you iterate over it. Iterating yields the newest renewals
 * and ends when the lease expires or is revoked; it throws a ClientError if renewing can't
 * continue. After `stop`, the lease is left to expire.
 */
export class LeaseKeepAlive implements AsyncIterable<LeaseKeepAliveResponse> {
  readonly id: bigint;
  /** Resolves when renewing ends: to the error, or to undefined after expiry, revoke or `stop`. */
  readonly ended: Promise<ClientError | undefined>;
  /** @internal Why the lease counts as gone, once it does. */
  loss: ClientError | undefined;
  readonly #keeper: LeaseKeeper;
  /** The newest unread renewal, which supersedes older ones. */
  #latest: LeaseKeepAliveResponse | undefined;
  #end: { readonly error: ClientError | undefined } | undefined;
  #wake: (() => void) | undefined;
  readonly #ending = Promise.withResolvers<ClientError | undefined>();
  readonly #listener: KeepListener = {
    onResponse: (response) => {
      this.#latest = response;
      this.#wake?.();
    },
    onLost: (reason) => {
      this.loss = reason;
      this.#finish(undefined);
    },
    onFailed: (error) => this.#finish(error),
  };

  /** @internal */
  constructor(keeper: LeaseKeeper, id: bigint, leftMs?: number) {
    this.id = id;
    this.#keeper = keeper;
    this.ended = this.#ending.promise;
    keeper.keep(id, this.#listener, leftMs);
  }

  stop(): void {
    if (this.#end !== undefined) return;
    this.#keeper.release(this.id, this.#listener);
    this.#finish(undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<LeaseKeepAliveResponse, void, undefined> {
    for (;;) {
      const response = this.#latest;
      this.#latest = undefined;
      if (response !== undefined) {
        yield response;
      } else if (this.#end !== undefined) {
        if (this.#end.error !== undefined) throw this.#end.error;
        return;
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }

  #finish(error: ClientError | undefined): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#ending.resolve(error);
    this.#wake?.();
  }
}
