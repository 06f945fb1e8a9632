import type { Clock, MemberId, Timer } from "@kvorum/base";

export interface SnapshotRetriesOptions {
  readonly clock: Clock;
  /** Since when the member has been reachable; undefined while it is not. */
  readonly respondingSinceMs: (id: MemberId) => number | undefined;
  /** Called when the member may be sent its next snapshot. */
  readonly onDue: (id: MemberId) => void;
}

/**
 * The longest pause. Failures that are further apart start a new series.
 * Source: the time of a few tries with a 20 GB store.
 */
const PAUSE_MS_MAX = 300_000;

/** How often a pause checks whether its member has restarted. */
const POLL_MS = 1_000;

/** The tries to send one member a snapshot, since the last one that arrived. */
interface Series {
  failures: number;
  /** When the last try began, or when the pause after it ended. */
  sinceMs: number;
  pause: Timer | undefined;
}

/**
 * Backs off between snapshots that keep failing. Raft would send the next one at once, so a
 * follower with a full disk would keep its leader reading and packing the store.
 *
 * The first failure is retried at once. After that, the pause is the duration of the failed try
 * times the number of earlier failures, so tries take an ever smaller share of the time. The pause
 * ends early when the member is reachable again, as after a restart.
 */
export class SnapshotRetries {
  readonly #options: SnapshotRetriesOptions;
  readonly #series = new Map<MemberId, Series>();

  constructor(options: SnapshotRetriesOptions) {
    this.#options = options;
  }

  /**
   * Records the start of a snapshot. That can happen during a pause, if this member was re-elected.
   */
  began(id: MemberId): void {
    const nowMs = this.#options.clock.nowMs();
    const before = this.#series.get(id);
    before?.pause?.clear();
    const goesOn = before !== undefined && nowMs - before.sinceMs <= PAUSE_MS_MAX;
    this.#series.set(id, {
      failures: goesOn ? before.failures : 0,
      sinceMs: nowMs,
      pause: undefined,
    });
  }

  /** Whether a snapshot for the member has failed lately, and none has arrived since. */
  hasFailed(id: MemberId): boolean {
    const series = this.#series.get(id);
    if (series === undefined || series.failures === 0) return false;
    return this.#options.clock.nowMs() - series.sinceMs <= PAUSE_MS_MAX;
  }

  /** Whether the member's next snapshot is being put off. */
  isPausing(id: MemberId): boolean {
    return this.#series.get(id)?.pause !== undefined;
  }

  arrived(id: MemberId): void {
    this.#series.get(id)?.pause?.clear();
    this.#series.delete(id);
  }

  /**
   * Records a failure, and begins the pause.
   * @returns the most milliseconds until `onDue` is called
   */
  failed(id: MemberId): number {
    const { clock, respondingSinceMs, onDue } = this.#options;
    const series = this.#series.get(id);
    if (series === undefined) {
      onDue(id);
      return 0;
    }
    const pauseMs = Math.min(PAUSE_MS_MAX, series.failures++ * (clock.nowMs() - series.sinceMs));
    const dueMs = clock.nowMs() + pauseMs;
    const failedSinceMs = respondingSinceMs(id);
    const check = (): void => {
      const leftMs = dueMs - clock.nowMs();
      const sinceMs = respondingSinceMs(id);
      const isBack = sinceMs !== undefined && sinceMs !== failedSinceMs;
      if (leftMs > 0 && !isBack) {
        series.pause = clock.after(Math.min(leftMs, POLL_MS), check);
        return;
      }
      series.sinceMs = clock.nowMs();
      series.pause = undefined;
      onDue(id);
    };
    series.pause?.clear();
    check();
    return pauseMs;
  }

  stop(): void {
    for (const { pause } of this.#series.values()) pause?.clear();
    this.#series.clear();
  }
}
