import { signal } from "@preact/signals";
import type { Bytes } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import type { KeyRange, Store } from "../api/store.ts";
import { coversPrefix } from "../keys/level-scan.ts";

/** Names per request. The server counts the rest of the range each time, so pages are large. */
const PAGE_KEYS = 5_000;
/** A run pauses after this many keys or matches, until the user continues it. */
export const RUN_KEYS_MAX = 100_000;
export const RUN_MATCHES_MAX = 200;

export interface KeySearchOptions {
  readonly store: Pick<Store, "keys">;
  /** What a key must contain. */
  readonly part: Bytes;
  /** What the user may read, in order. */
  readonly ranges: readonly KeyRange[];
  /** 0: the newest at each request, so that a compaction can't end a long search. */
  readonly revision: number;
}

/** Finds keys by any part of their name. The API has no such query, so it reads all names. */
export class KeySearch {
  readonly part: Bytes;
  readonly matches = signal<readonly Bytes[]>([]);
  readonly searchedKeys = signal(0);
  readonly state = signal<"running" | "paused" | "done" | CallError>("paused");
  /** Whether there may be keys that the user may not read. */
  readonly isLimited: boolean;
  readonly #options: KeySearchOptions;
  /** What is left to search. */
  readonly #ranges: KeyRange[];
  #aborter = new AbortController();

  constructor(options: KeySearchOptions) {
    this.#options = options;
    this.isLimited = !coversPrefix(options.ranges, "");
    this.part = options.part;
    this.#ranges = [...options.ranges];
  }

  /** Starts, or continues where the last run ended. */
  async run(): Promise<void> {
    this.stop();
    this.#aborter = new AbortController();
    const { signal } = this.#aborter;
    const keysMax = this.searchedKeys.peek() + RUN_KEYS_MAX;
    const matchesMax = this.matches.peek().length + RUN_MATCHES_MAX;
    const isAtLimit = () =>
      this.searchedKeys.peek() >= keysMax || this.matches.peek().length >= matchesMax;
    this.state.value = "running";
    try {
      while (this.#ranges.length > 0 && !isAtLimit()) await this.#readPage(matchesMax, signal);
      this.state.value = this.#ranges.length === 0 ? "done" : "paused";
    } catch (error) {
      if (!signal.aborted) this.state.value = callErrorOf(error);
    }
  }

  /** Starts, and runs until it has come as far as another search for the same keys. */
  async catchUp(other: KeySearch): Promise<void> {
    const isBehind = () => {
      const goal = other.#ranges[0]?.start;
      return goal === undefined || this.#ranges[0]!.start < goal;
    };
    do await this.run();
    while (this.state.peek() === "paused" && !this.#aborter.signal.aborted && isBehind());
  }

  stop(): void {
    this.#aborter.abort();
    if (this.state.peek() === "running") this.state.value = "paused";
  }

  async #readPage(matchesMax: number, signal: AbortSignal): Promise<void> {
    const { store, part, revision } = this.#options;
    const range = this.#ranges[0]!;
    const { keys, hasMore } = await store.keys(
      { ...range, limit: PAGE_KEYS },
      { revision, signal },
    );
    signal.throwIfAborted();
    const matches = [...this.matches.peek()];
    let count = 0;
    while (count < keys.length && matches.length < matchesMax) {
      const { key } = keys[count++]!;
      if (key.includes(part)) matches.push(key);
    }
    if (count === keys.length && !hasMore) this.#ranges.shift();
    else this.#ranges[0] = { start: `${keys[count - 1]!.key}\0`, end: range.end };
    this.matches.value = matches;
    this.searchedKeys.value += count;
  }
}
