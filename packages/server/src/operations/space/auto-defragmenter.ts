import { type Clock, messageOf, rethrowInvariant } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import { spaceLimits } from "./limits.ts";
import type { SpaceGauge, SpaceReading } from "./space-gauge.ts";

export interface AutoDefragmenterOptions {
  readonly gauge: SpaceGauge;
  readonly clock: Clock;
  readonly logger: Logger;
  /** @param isUrgent true while it should not yield to requests */
  readonly defragment: (isUrgent: () => boolean) => Promise<void>;
  readonly isStopped: () => boolean;
}

/**
 * Defragments a store that nears its capacity, once that would at least double its free space.
 *
 * Members don't take turns. The built-in engines go on committing meanwhile, and a member that
 * waited for the others could reach its quota, which stops the writes of all.
 */
export class AutoDefragmenter {
  readonly #options: AutoDefragmenterOptions;
  #isRunning = false;
  /** Set after an attempt that has left too much unused. A large compaction ends the pause. */
  #pause: { readonly ms: number; readonly endMs: number; readonly atBytes: number } | undefined;

  constructor(options: AutoDefragmenterOptions) {
    this.#options = options;
  }

  /** Defragments if that is due. @throws InvariantError; any other failure is logged */
  async look(space: SpaceReading): Promise<void> {
    if (this.#isRunning || !isDue(space) || this.#isPaused(space)) return;
    const { gauge, clock, logger, defragment, isStopped } = this.#options;
    logger.info("the store nears its capacity, so its unused space is reclaimed", {
      "size-bytes": Math.round(space.sizeBytes),
      "unused-bytes": Math.round(space.unusedBytes),
    });
    this.#isRunning = true;
    const { sizeBytes, quotaBytes } = space;
    const urgentBytes = sizeBytes + spaceLimits.urgentGrowth * (quotaBytes - sizeBytes);
    let hasGrown = false;
    const isUrgent = () => {
      hasGrown ||= !isStopped() && gauge.read().sizeBytes > urgentBytes;
      return hasGrown;
    };
    try {
      await gauge.measureAfter(() => defragment(isUrgent));
      if (isStopped() || !isDue(gauge.read())) {
        this.#pause = undefined;
        return;
      }
    } catch (error) {
      rethrowInvariant(error);
      if (!isStopped()) logger.warn("failed to reclaim unused space", { error: messageOf(error) });
    } finally {
      this.#isRunning = false;
    }
    const { retryMsMin, retryMsMax } = spaceLimits;
    const ms = this.#pause === undefined ? retryMsMin : Math.min(2 * this.#pause.ms, retryMsMax);
    this.#pause = { ms, endMs: clock.nowMs() + ms, atBytes: space.compactedBytes };
  }

  /** Whether the space that compactions have left unused is being reclaimed, or is about to be. */
  helps(space: SpaceReading): boolean {
    return !space.isClean && (this.#isRunning || (isDue(space) && !this.#isPaused(space)));
  }

  #isPaused({ compactedBytes, quotaBytes }: SpaceReading): boolean {
    if (this.#pause === undefined || this.#options.clock.nowMs() >= this.#pause.endMs) return false;
    return compactedBytes - this.#pause.atBytes < spaceLimits.gainShareMin * quotaBytes;
  }
}

function isDue(space: SpaceReading): boolean {
  const { sizeBytes, unusedBytes, quotaBytes } = space;
  const freeBytes = spaceLimits.fullShare * quotaBytes - sizeBytes;
  const worthBytes = Math.max(freeBytes, spaceLimits.gainShareMin * quotaBytes);
  return isAbove(space, spaceLimits.nearShare) && unusedBytes >= worthBytes;
}

/** Whether the store takes more than this fraction of its quota. */
export function isAbove({ sizeBytes, quotaBytes }: SpaceReading, share: number): boolean {
  return sizeBytes > share * quotaBytes;
}
