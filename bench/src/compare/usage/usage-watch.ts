import { nodeClock } from "@kvorum/base/node";
import type { ProcessUsage } from "./process-usage.ts";

/** What a server used at one time of a run. */
export interface UsagePoint {
  /** Since the run began. */
  readonly atMs: number;
  /** Processors that it kept busy since the point before. */
  readonly processors: number;
  readonly rssBytes: number;
}

/** Between two points: Linux counts processor time in hundredths of a second. */
const INTERVAL_MS = 500;

/** Looks again and again at what a server uses, until it is stopped. */
export class UsageWatch {
  readonly #look: () => ProcessUsage | Promise<ProcessUsage>;
  readonly #nowMs: () => number;
  readonly #startMs: number;
  readonly #timer = nodeClock.every(INTERVAL_MS, () => void this.#next());
  readonly #points: UsagePoint[] = [];
  #before: { readonly atMs: number; readonly cpuSeconds: number } | undefined;
  #isLooking = false;

  /** @param nowMs the run's clock, which may stand still while the server is suspended */
  constructor(look: () => ProcessUsage | Promise<ProcessUsage>, nowMs = nodeClock.nowMs) {
    this.#nowMs = nowMs;
    this.#startMs = nowMs();
    this.#look = look;
    void this.#next();
  }

  /**
   * The points so far; none where the system does not tell.
   * @param last gives a run that was shorter than the interval one point
   */
  stop(last?: ProcessUsage): readonly UsagePoint[] {
    this.#timer.clear();
    if (last !== undefined && this.#points.length === 0) this.#note(last);
    return this.#points;
  }

  async #next(): Promise<void> {
    const sinceMs = this.#nowMs() - this.#startMs - (this.#before?.atMs ?? -INTERVAL_MS);
    if (this.#isLooking || sinceMs < INTERVAL_MS / 2) return;
    this.#isLooking = true;
    const usage = await this.#look();
    this.#isLooking = false;
    this.#note(usage);
  }

  #note({ cpuSeconds, rssBytes }: ProcessUsage): void {
    if (cpuSeconds === undefined || rssBytes === undefined) return;
    const atMs = this.#nowMs() - this.#startMs;
    const before = this.#before;
    this.#before = { atMs, cpuSeconds };
    // A restarted server begins at zero.
    if (before === undefined || cpuSeconds < before.cpuSeconds) return;
    const processors = ((cpuSeconds - before.cpuSeconds) * 1000) / (atMs - before.atMs);
    this.#points.push({ atMs: Math.round(atMs), processors, rssBytes });
  }
}
