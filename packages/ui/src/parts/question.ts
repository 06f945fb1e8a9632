import type { Clock, Timer } from "@kvorum/base";
import { signal } from "@preact/signals";
import { type CallError, Code, callErrorOf } from "../api/call-error.ts";

/** A request that may be repeated, and its newest result. */
export class Question<T> {
  readonly result = signal<Result<T>>({ ...NO_VALUE, error: undefined, isLoading: true });
  readonly #call: (signal: AbortSignal) => Promise<T>;
  readonly #clock: Clock;
  readonly #oldAfterMs: number | undefined;
  readonly #aborter = new AbortController();
  #aging: Timer | undefined;
  /** Calls are numbered from 1: the last that was made, and the last whose outcome is shown. */
  #asked = 0;
  #shown = 0;

  /** @param oldAfterMs the age at which a value counts as old, for a question that is polled */
  constructor(call: (signal: AbortSignal) => Promise<T>, clock: Clock, oldAfterMs?: number) {
    this.#call = call;
    this.#clock = clock;
    this.#oldAfterMs = oldAfterMs;
  }

  /** Earlier calls go on, or a poll that is quicker than the responses would never get one. */
  readonly ask = async (): Promise<void> => {
    const number = ++this.#asked;
    this.#update({ isLoading: true });
    try {
      const value = await this.#call(this.#aborter.signal);
      this.#show(number, { value, error: undefined, readAtMs: this.#clock.wallMs(), isOld: false });
    } catch (cause) {
      const error = callErrorOf(cause);
      const isKept =
        error.code !== Code.permissionDenied && this.result.peek().readAtMs !== undefined;
      this.#show(number, isKept ? { error, isOld: true } : { ...NO_VALUE, error });
    }
  };

  /** Aborts all calls, also those that are made later. */
  stop(): void {
    this.#aborter.abort();
    this.#aging?.clear();
  }

  #show(number: number, outcome: Partial<Result<T>>): void {
    if (this.#aborter.signal.aborted || number < this.#shown) return;
    this.#shown = number;
    this.#update({ ...outcome, isLoading: number < this.#asked });
    this.#aging?.clear();
    if (outcome.error !== undefined || this.#oldAfterMs === undefined) return;
    this.#aging = this.#clock.after(this.#oldAfterMs, () => this.#update({ isOld: true }));
  }

  #update(change: Partial<Result<T>>): void {
    this.result.value = { ...this.result.peek(), ...change };
  }
}

const NO_VALUE = { value: undefined, readAtMs: undefined, isOld: false };

export interface Result<T> {
  /** The newest; kept while another one is awaited and when that fails, unless it is denied. */
  readonly value: T | undefined;
  /** When the value arrived, since 1970; undefined: none has. */
  readonly readAtMs: number | undefined;
  /** A later call has failed or a poll is overdue, so a view must not show the value as current. */
  readonly isOld: boolean;
  readonly error: CallError | undefined;
  readonly isLoading: boolean;
}
