import { LatencyHistogram } from "./latency-histogram.ts";
import { RevisionSet } from "./revision-set.ts";

/** One slice of a run's timeline. */
export interface TimelinePoint {
  /** Since the start of the measured time. */
  readonly atMs: number;
  readonly ratePerSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
}

/** Width of a point of the timeline, until a long run doubles it. */
export const SLICE_MS = 100;
/** At this length a timeline is halved. */
export const TIMELINE_POINTS_MAX = 1200;

/** Kinds of errors told apart; further ones are counted together. */
const ERROR_KINDS_MAX = 32;

/**
 * What a load has seen: latencies of correct responses, errors by message, and a timeline. Neither
 * an error nor a response outside the measured time counts as an operation.
 */
export class Tally {
  readonly latencies = new LatencyHistogram();
  readonly errors = new Map<string, number>();
  /** Right responses at any time, those of the warm-up among them. */
  total = 0;
  readonly #revisions = new RevisionSet();
  #sliceMs: number;
  readonly #slice = new LatencyHistogram();
  #timeline: TimelinePoint[] = [];
  #startMs = Number.POSITIVE_INFINITY;
  #basis: "ends" | "begins" = "ends";
  #endMs = Number.POSITIVE_INFINITY;
  #sliceEndMs = 0;

  /** @param sliceMs width of a point of the timeline */
  constructor(sliceMs: number) {
    this.#sliceMs = sliceMs;
  }

  /**
   * Measures the calls that end (or begin, as `basis` says) between `startMs` and `endMs`. An open
   * loop is measured by when its calls begin; otherwise a call that a stalled server completes
   * after `endMs` would record no latency at all.
   */
  measure(startMs: number, endMs: number, basis: "ends" | "begins" = "ends"): void {
    this.#startMs = startMs;
    this.#endMs = endMs;
    this.#basis = basis;
    this.#sliceEndMs = startMs + this.#sliceMs;
  }

  /** Cuts a pause out of the timeline. No call may have been in flight during it. */
  skip(pausedMs: number): void {
    this.#startMs += pausedMs;
    this.#sliceEndMs += pausedMs;
  }

  success(startedMs: number, nowMs: number): void {
    this.total++;
    const atMs = this.#basis === "ends" ? nowMs : startedMs;
    if (atMs < this.#startMs || atMs >= this.#endMs) return;
    this.latencies.record(nowMs - startedMs);
    // The timeline shows when responses came, in either case, and ends with the measured time.
    if (nowMs >= this.#endMs) return;
    while (nowMs >= this.#sliceEndMs) this.#closeSlice();
    this.#slice.record(nowMs - startedMs);
  }

  /** Errors count during the warm-up as well: none is ignored. */
  error(what: string): void {
    const known = this.errors.has(what) || this.errors.size < ERROR_KINDS_MAX;
    const key = known ? what : "other errors";
    this.errors.set(key, (this.errors.get(key) ?? 0) + 1);
  }

  /** A revision that a write's response named; the same one twice is an error. */
  revision(revision: number): void {
    if (!this.#revisions.add(revision)) this.error("two writes were given one revision");
  }

  /** Writes that were acknowledged, those of the warm-up among them. */
  get writes(): number {
    return this.#revisions.count;
  }

  get errorCount(): number {
    let sum = 0;
    for (const count of this.errors.values()) sum += count;
    return sum;
  }

  /** The timeline so far, whole slices only. */
  timeline(untilMs: number): TimelinePoint[] {
    while (this.#sliceEndMs <= Math.min(untilMs, this.#endMs)) this.#closeSlice();
    return this.#timeline;
  }

  #closeSlice(): void {
    this.#timeline.push({
      atMs: Math.round(this.#sliceEndMs - this.#sliceMs - this.#startMs),
      ratePerSecond: Math.round((this.#slice.count * 1000) / this.#sliceMs),
      p50Us: this.#slice.percentileUs(0.5),
      p99Us: this.#slice.percentileUs(0.99),
    });
    this.#slice.reset();
    if (this.#timeline.length === TIMELINE_POINTS_MAX) {
      this.#timeline = halved(this.#timeline);
      this.#sliceMs *= 2;
    }
    this.#sliceEndMs += this.#sliceMs;
  }
}

/** Joins each two points. The worse latency stands, so that a stall stays visible. */
export function halved(timeline: readonly TimelinePoint[]): TimelinePoint[] {
  return Array.from({ length: Math.floor(timeline.length / 2) }, (_, i) => {
    const [a, b] = [timeline[2 * i]!, timeline[2 * i + 1]!];
    return {
      atMs: a.atMs,
      ratePerSecond: (a.ratePerSecond + b.ratePerSecond) / 2,
      p50Us: Math.max(a.p50Us, b.p50Us),
      p99Us: Math.max(a.p99Us, b.p99Us),
    };
  });
}
