import type { Archive, ListedSegment } from "../archive.ts";
import { asBackupError } from "../backup-error.ts";
import type { BaseId } from "../format/names.ts";
import { type Reading, readingsOf, runsBackwards } from "../format/readings.ts";
import { backupLimits } from "../limits.ts";
import type { Window } from "./catalog.ts";
import { prefetch } from "./read-objects.ts";
import type { Progress } from "./replay.ts";
import { timeText } from "./resolve-time.ts";

/**
 * Two consecutive readings of a timeline whose times run backwards. One comes from a wrong clock.
 */
export interface ClockStep {
  readonly timeline: string;
  readonly from: Reading;
  readonly to: Reading;
}

/** The log from one base to the next base of its window, or to the window's end. */
export interface BaseInterval {
  readonly window: string;
  readonly base: BaseId;
  readonly next: BaseId | undefined;
}

export interface ScanOptions {
  readonly archive: Archive;
  /**
   * How much of an interval to read. The default is "steps".
   * - "name": only the time in its base's name.
   * - "steps": its segments too, unless their headers rule out a clock step.
   * - "all": all its segments.
   */
  readonly depthOf?: (interval: BaseInterval) => "name" | "steps" | "all";
  readonly segmentsMax?: number;
  readonly onProgress?: ((progress: Progress) => void) | undefined;
}

export interface ClockReport {
  readonly clockSteps: readonly ClockStep[];
  /** Timelines in which `segmentsMax` has cut the search short. */
  readonly partlySearched: readonly string[];
}

export async function findClockSteps(
  windows: readonly Window[],
  options: ScanOptions,
): Promise<ClockReport> {
  const clockSteps: ClockStep[] = [];
  const partlySearched: string[] = [];
  for (const timeline of new Set(windows.map((window) => window.timeline))) {
    const scan = new TimeScan(options);
    const readings = await scan.run(windows.filter((window) => window.timeline === timeline));
    for (const at of stepsIn(readings)) clockSteps.push(stepAt(timeline, readings, at));
    if (scan.isCutShort) partlySearched.push(timeline);
  }
  return { clockSteps, partlySearched };
}

/** The positions of the readings at which the time steps back. */
export function stepsIn(readings: readonly Reading[]): number[] {
  return readings.flatMap((to, i) => (i > 0 && runsBackwards(readings[i - 1]!, to) ? [i] : []));
}

export function stepAt(timeline: string, readings: readonly Reading[], at: number): ClockStep {
  const plain = ({ revision, timeMs }: Reading) => ({ revision, timeMs });
  return { timeline, from: plain(readings[at - 1]!), to: plain(readings[at]!) };
}

export function clockStepText({ timeline, from, to }: ClockStep): string {
  const [before, after] = [from, to].map(
    (at) => `${timeText(at.timeMs)} at revision ${at.revision}`,
  );
  return `times run backwards in timeline ${timeline}, from ${before} to ${after}`;
}

/**
 * Collects the clock readings of one timeline. If a segment's `steadyFrom` rules out a step in the
 * segments before it, those are not read. A corrupt or missing segment is skipped: `verify` reports
 * it, and so does a restore that needs it.
 */
export class TimeScan {
  isCutShort = false;
  readonly #options: ScanOptions;
  #segments = 0;
  /** The log is known to have no step from this index up to the end of the current interval. */
  #steadyFrom = Number.POSITIVE_INFINITY;

  constructor(options: ScanOptions) {
    this.#options = options;
  }

  /** @returns the readings, oldest revision first */
  async run(windows: readonly Window[]): Promise<Reading[]> {
    const intervals = windows.flatMap(({ name, bases }) =>
      bases.map((base, i): BaseInterval => ({ window: name, base, next: bases[i + 1] })),
    );
    const found = new Map<BaseInterval, Reading[]>();
    for (const interval of intervals.toReversed()) {
      found.set(interval, await this.#read(interval).catch((error) => skip(error) ?? []));
      this.#options.onProgress?.({ step: "times", done: found.size, total: intervals.length });
    }
    const readings: Reading[] = [];
    for (const interval of intervals) {
      const log = found.get(interval)!;
      if (!(await this.#isMerelyLate(interval, log[0]))) readings.push(interval.base);
      for (const reading of log) readings.push(reading);
    }
    return readings;
  }

  /**
   * A base's time is read after the store's flush, so it may be later than that of the next write.
   * Such a base would look like a step.
   */
  async #isMerelyLate({ window, base }: BaseInterval, next: Reading | undefined): Promise<boolean> {
    if (next === undefined || base.timeMs <= next.timeMs) return false;
    if (!runsBackwards(base, next)) return true;
    const { clockSkewMsMax, clockStepMsMin } = backupLimits;
    const openMs = (await this.#options.archive.readManifest(window, base).catch(skip))?.openMs;
    const lateMsMax = openMs === undefined ? clockSkewMsMax : openMs + clockStepMsMin;
    return base.timeMs - next.timeMs <= lateMsMax;
  }

  async #read(interval: BaseInterval): Promise<Reading[]> {
    const { archive, depthOf } = this.#options;
    const { window, base, next } = interval;
    if (next === undefined) this.#steadyFrom = Number.POSITIVE_INFINITY;
    const isReversed = next !== undefined && runsBackwards(base, next);
    const depth = isReversed ? "all" : (depthOf?.(interval) ?? "steps");
    if (depth === "name" || this.isCutShort) return [];
    if (depth === "all") return this.#readAll(interval);
    if (this.#steadyFrom < base.index) return [];
    const listed = await (next
      ? archive.segmentAt(window, next.index)
      : archive.lastSegment(window));
    const last = listed && (await archive.readSegment(listed).catch(skip));
    this.#steadyFrom = last?.header.steadyFrom ?? Number.POSITIVE_INFINITY;
    const isSteady = last !== undefined && this.#steadyFrom <= base.index;
    return isSteady ? within(interval, readingsOf(last)) : this.#readAll(interval);
  }

  async #readAll(interval: BaseInterval): Promise<Reading[]> {
    const { archive } = this.#options;
    const readings: Reading[] = [];
    const read = (listed: ListedSegment) => archive.readSegment(listed);
    for await (const [, reading] of prefetch(this.#list(interval), read)) {
      const segment = await reading.catch(skip);
      const own = segment === undefined ? [] : readingsOf(segment, readings.at(-1));
      for (const each of within(interval, own)) readings.push(each);
    }
    return readings;
  }

  async *#list({ window, base, next }: BaseInterval): AsyncGenerator<ListedSegment, void> {
    const { archive, segmentsMax = Number.POSITIVE_INFINITY } = this.#options;
    const start = await archive.segmentAt(window, base.index + 1);
    for await (const listed of archive.segments(window, start ? start.first - 1 : base.index)) {
      if (next !== undefined && listed.first > next.index) return;
      this.isCutShort = ++this.#segments > segmentsMax;
      if (this.isCutShort) return;
      yield listed;
    }
  }
}

/**
 * Keeps the readings that lie in the interval. A segment may begin before a base and end after it.
 */
function within({ base, next }: BaseInterval, readings: readonly Reading[]): Reading[] {
  const isAfter = ({ index, revision }: Reading, other: BaseId) =>
    index === undefined ? revision > other.revision : index > other.index;
  return readings.filter((each) => isAfter(each, base) && !(next && isAfter(each, next)));
}

function skip(error: unknown): undefined {
  asBackupError(error);
}
