import { signal } from "@preact/signals";
import { type CallError, callErrorOf } from "../api/call-error.js";

/** A request that may be repeated, and its newest result. */
export class Question<T> {
  readonly answer = signal<Answer<T>>({ value: undefined, error: undefined, isLoading: true });
  readonly #call: (signal: AbortSignal) => Promise<T>;
  readonly #aborter = new AbortController();
  /** Calls are numbered from 1: the last that was made, and the last whose outcome is shown. */
  #asked = 0;
  #shown = 0;

  constructor(call: (signal: AbortSignal) => Promise<T>) {
    this.#call = call;
  }

  /** Earlier calls go on, or a poll that is quicker than the answers would never get one. */
  readonly ask = async (): Promise<void> => {
    const number = ++this.#asked;
    this.answer.value = { ...this.answer.peek(), isLoading: true };
    try {
      this.#show(number, { value: await this.#call(this.#aborter.signal), error: undefined });
    } catch (error) {
      this.#show(number, { value: this.answer.peek().value, error: callErrorOf(error) });
    }
  };

  /** Aborts all calls, also those that are made later. */
  stop(): void {
    this.#aborter.abort();
  }

  #show(number: number, outcome: Omit<Answer<T>, "isLoading">): void {
    if (this.#aborter.signal.aborted || number < this.#shown) return;
    this.#shown = number;
    this.answer.value = { ...outcome, isLoading: number < this.#asked };
  }
}

export interface Answer<T> {
  /** The newest; kept while another one is awaited and when that fails. */
  readonly value: T | undefined;
  readonly error: CallError | undefined;
  readonly isLoading: boolean;
}
