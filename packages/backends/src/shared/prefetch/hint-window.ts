import { readSync } from "node:fs";
import type { Clock } from "@kvorum/base";
import {
  HINT_GROUP_MAX,
  HINT_GROUP_MIN,
  HINT_LATE_GROUPS_MAX,
  HINT_QUEUE_MS,
  HINT_WAIT_MS_MIN,
} from "../limits.ts";

/** Returns once the page at this position is in the system's cache. */
export type AwaitPage = (descriptor: number, position: number) => void;

/** A byte range of a file to prefetch. */
export interface Hint {
  readonly position: number;
  readonly bytes: number;
}

export interface HintWindowOptions {
  readonly clock: Pick<Clock, "nowMs">;
  /** For tests: replaces the read. */
  readonly awaitPage?: AwaitPage;
}

/**
 * Keeps the disk queue short while background work prefetches, since the next WAL write waits
 * behind everything in it. At most two groups of hints are in flight. Groups grow as long as each
 * takes at most `HINT_QUEUE_MS` longer than the fastest one did. So they stay small on a disk with
 * few IOPS, and grow large on a remote disk that serves many reads in parallel.
 */
export class HintWindow {
  readonly #clock: HintWindowOptions["clock"];
  readonly #awaitPage: AwaitPage;
  #groupSize = HINT_GROUP_MIN;
  /** The shortest latency of a group that came from the disk. */
  #quickestMs = Number.POSITIVE_INFINITY;
  /** Consecutive groups that were late even at the smallest size. */
  #lateGroups = 0;

  constructor({ clock, awaitPage = readByte }: HintWindowOptions) {
    this.#clock = clock;
    this.#awaitPage = awaitPage;
  }

  /**
   * Yields each hint when the window allows it, blocking the thread until then. The caller must
   * issue it at once. Does not wait for the last two groups.
   * @throws errors of reading the file, which the caller still owns
   */
  *paced(descriptor: number, hints: readonly Hint[]): Generator<Hint, void> {
    let before: Group | undefined;
    for (let from = 0; from < hints.length;) {
      const group = hints.slice(from, from + this.#groupSize);
      yield* group;
      const given = { position: group.at(-1)!.position, givenMs: this.#clock.nowMs() };
      from += group.length;
      if (from === hints.length) return;
      if (before !== undefined) this.#await(descriptor, before);
      before = given;
      if (this.#lateGroups < HINT_LATE_GROUPS_MAX) continue;
      this.#measureAnew(descriptor, given);
      before = undefined;
    }
  }

  /**
   * Resets the baseline, which may have been a fluke such as a preempted cached read. Drains the
   * queue first, so that the next group shows the disk's own latency.
   */
  #measureAnew(descriptor: number, last: Group): void {
    this.#awaitPage(descriptor, last.position);
    this.#quickestMs = Number.POSITIVE_INFINITY;
    this.#lateGroups = 0;
  }

  /** Groups grow slowly and shrink quickly, as the window of TCP does. */
  #await(descriptor: number, { position, givenMs }: Group): void {
    const startMs = this.#clock.nowMs();
    this.#awaitPage(descriptor, position);
    const nowMs = this.#clock.nowMs();
    const tookMs = nowMs - givenMs;
    const hasWaited = nowMs - startMs >= HINT_WAIT_MS_MIN;
    if (hasWaited) this.#quickestMs = Math.min(this.#quickestMs, tookMs);
    const isLate = tookMs > this.#quickestMs + HINT_QUEUE_MS;
    this.#lateGroups = isLate && this.#groupSize === HINT_GROUP_MIN ? this.#lateGroups + 1 : 0;
    const size = isLate ? this.#groupSize >> 1 : this.#groupSize + 1;
    this.#groupSize = Math.max(HINT_GROUP_MIN, Math.min(HINT_GROUP_MAX, size));
  }
}

/** A group, represented by its last hint. */
interface Group {
  readonly position: number;
  readonly givenMs: number;
}

const ONE_BYTE = Buffer.alloc(1);

function readByte(descriptor: number, position: number): void {
  readSync(descriptor, ONE_BYTE, 0, 1, position);
}
