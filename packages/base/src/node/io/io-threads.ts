import type { Timer } from "../../clock.ts";
import { nodeClock } from "../clock.ts";
import { routeCalls } from "./blocking-calls.ts";
import { IoThread } from "./io-thread.ts";

/** Source: the size of Node's pool, for which the limits of the member's background work are set. */
const THREADS_MAX = 4;
/** Another thread starts if calls are waiting after this time. Source: a start takes about as long. */
const GROW_AFTER_MS = 10;
/** Further threads end when they have been unused for this long, since each takes 8 MB. */
const IDLE_MS = 10_000;

/** Process-wide, like the pool that it stands in for. */
let shared: IoThreads | undefined;

/**
 * Moves Kvorum's blocking calls from Node's thread pool to threads of its own. An embedded member
 * shares that pool with its host, and four slow calls of the host would stall every write.
 * @returns a function that ends this use; after the last, calls go to Node's pool again
 */
export function useIoThreads(): () => void {
  shared ??= new IoThreads();
  return shared.use();
}

interface Waiter {
  resolve(thread: IoThread): void;
  reject(error: unknown): void;
}

/**
 * Lends threads for one call each, in the order of the calls. One thread stays for as long as it has
 * a user, so that a write neither waits for a start nor fails for lack of a descriptor. More start
 * when calls wait, as behind the sync of a snapshot.
 */
export class IoThreads {
  /** The last one was used last. */
  readonly #idle: IoThread[] = [];
  readonly #waiters: Waiter[] = [];
  /** Those that are starting or busy. */
  #activeCount = 0;
  /** The fewest idle threads since the last sweep: so many were not needed. */
  #spareCount = 0;
  #users = 0;
  #isGrowing = false;
  #sweep: Timer | undefined;

  /** See `useIoThreads`. The returned function is idempotent. */
  use(): () => void {
    if (this.#users++ === 0) {
      routeCalls(this);
      this.#sweep = nodeClock.every(IDLE_MS, () => this.#endIdle(this.#spareCount));
    }
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      if (--this.#users > 0) return;
      routeCalls(undefined);
      this.#sweep?.clear();
      this.#endIdle(this.#idle.length);
    };
  }

  /** @throws what `work` throws; Error if there is no thread and none can be started */
  async run<Result>(work: (thread: IoThread) => Promise<Result>): Promise<Result> {
    const thread = this.#takeIdle() ?? (await this.#wait());
    try {
      return await work(thread);
    } finally {
      this.#release(thread);
    }
  }

  #takeIdle(): IoThread | undefined {
    let thread = this.#idle.pop();
    while (thread?.hasEnded) thread = this.#idle.pop();
    if (thread !== undefined) this.#activeCount++;
    this.#spareCount = Math.min(this.#spareCount, this.#idle.length);
    return thread;
  }

  #wait(): Promise<IoThread> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      this.#grow();
    });
  }

  #release(thread: IoThread): void {
    const waiter = thread.hasEnded ? undefined : this.#waiters.shift();
    if (waiter !== undefined) waiter.resolve(thread);
    else {
      this.#activeCount--;
      if (this.#users === 0) thread.end();
      else if (!thread.hasEnded) this.#idle.push(thread);
    }
    this.#grow();
  }

  #grow(): void {
    if (this.#waiters.length === 0) return;
    if (this.#activeCount === 0) void this.#start();
    else if (!this.#isGrowing && this.#activeCount < THREADS_MAX) {
      this.#isGrowing = true;
      nodeClock.after(GROW_AFTER_MS, async () => {
        if (this.#waiters.length > 0) await this.#start();
        this.#isGrowing = false;
        this.#grow();
      });
    }
  }

  /** If the start fails, calls wait for the other threads. They fail only if there is none. */
  async #start(): Promise<void> {
    this.#activeCount++;
    try {
      const thread = new IoThread();
      await thread.started();
      this.#release(thread);
    } catch (error) {
      if (--this.#activeCount > 0) return;
      for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
    }
  }

  #endIdle(count: number): void {
    const keptCount = this.#users > 0 ? 1 : 0;
    const ended = this.#idle.splice(0, Math.min(count, this.#idle.length - keptCount));
    for (const thread of ended) thread.end();
    this.#spareCount = this.#idle.length;
  }
}
