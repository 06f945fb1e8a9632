import { limits } from "@kvorum/api";
import type { Clock, MainRevision } from "@kvorum/base";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { spaceLimits } from "../space/limits.ts";
import { compactionLimits } from "./limits.ts";
import type { CompactionSchedule } from "./schedule.ts";

export interface SpaceScheduleOptions {
  readonly opened: Pick<OpenedStore, "store" | "buffered">;
  readonly clock: Clock;
  /** The bytes of records that the fullest member can hold; it may be infinity. */
  readonly capacityBytes: () => number;
  readonly hasQuota: boolean;
  /** True while NOSPACE is raised. */
  readonly isUrgent: () => boolean;
  readonly signal: AbortSignal;
}

/**
 * Lets past revisions take a part of the space that live keys leave, then drops the older half.
 *
 * ```
 *  0                                                    95 %  capacity
 *  |-- live keys --|-- kept --|-- dropped --|------------|----|
 *                  0 %        30 %          60 %         100 % of what live keys leave
 * ```
 * Only a scan of the key index tells live keys from past revisions. It is repeated when the store
 * has grown, and otherwise now and then, since deletions hardly change the store's size.
 */
export class SpaceSchedule implements CompactionSchedule {
  readonly checkEveryMs = spaceLimits.checkEveryMs;
  readonly fields = {};
  readonly #options: SpaceScheduleOptions;
  #liveBytes = 0;
  /** The last scan, unless a compaction has outdated it. */
  #scan: Scan | undefined;

  constructor(options: SpaceScheduleOptions) {
    this.#options = options;
  }

  due(nowMs: number, revision: MainRevision): Promise<MainRevision | undefined> | undefined {
    const { store, buffered } = this.#options.opened;
    const fullness = buffered.sizes.heldBytes / this.#capacityBytes();
    const isLow = fullness < compactionLimits.historyShareMax * spaceLimits.fullShare;
    if (isLow || store.isCompacting) return undefined;
    const scan = this.#scan;
    if (scan?.compactRevision === store.compactRevision && fullness < scan.nextFullness) {
      const { scanPauseMsMin, scanPauseFactor } = compactionLimits;
      const pauseMs = this.#options.isUrgent() ? scan.tookMs : scanPauseFactor * scan.tookMs;
      const isSettled = !scan.isDue && scan.revision === revision;
      if (isSettled || nowMs < scan.endMs + Math.max(scanPauseMsMin, pauseMs)) return undefined;
    }
    return this.#plan(nowMs, revision);
  }

  compacted(): void {}

  sample(): void {}

  async #plan(startMs: number, revision: MainRevision): Promise<MainRevision | undefined> {
    const { opened, clock, signal } = this.#options;
    const { store } = opened;
    const { compactRevision } = store;
    const reader = {
      sharesTurns: true,
      get cancelled() {
        return signal.aborted || opened.store !== store || store.compactRevision > compactRevision;
      },
    };
    const history = await store.measureHistory(reader);
    if (reader.cancelled) return undefined;
    this.#liveBytes = history.liveBytes;
    const capacityBytes = this.#capacityBytes();
    const spareBytes = Math.max(0, spaceLimits.fullShare * capacityBytes - history.liveBytes);
    const keptBytes = (compactionLimits.historyShareMax * spareBytes) / 2;
    const dueBytes = keptBytes + Math.max(keptBytes, spaceLimits.gainShareMin * capacityBytes);
    const isDue = history.pastBytes >= dueBytes;
    const growth = Math.max((dueBytes - history.pastBytes) / capacityBytes, SCAN_GROWTH_MIN);
    const nextFullness = (history.liveBytes + history.pastBytes) / capacityBytes + growth;
    const endMs = clock.nowMs();
    this.#scan = { revision, compactRevision, isDue, nextFullness, endMs, tookMs: endMs - startMs };
    return isDue ? history.revisionThatFrees(history.pastBytes - keptBytes) : undefined;
  }

  /** Without a quota, the past revisions must still not take all of a large disk. */
  #capacityBytes(): number {
    const { capacityBytes, hasQuota } = this.#options;
    const bytesMax = hasQuota ? Infinity : limits.quotaBytesDefault + 2 * this.#liveBytes;
    return Math.min(capacityBytes(), bytesMax);
  }
}

interface Scan {
  readonly revision: MainRevision;
  readonly compactRevision: MainRevision;
  /** It has asked for a compaction, so the scan is repeated if that fails. */
  readonly isDue: boolean;
  /** The fraction of the capacity at which overwrites alone would make a compaction due. */
  readonly nextFullness: number;
  readonly endMs: number;
  readonly tookMs: number;
}

const SCAN_GROWTH_MIN = spaceLimits.gainShareMin / 2;
