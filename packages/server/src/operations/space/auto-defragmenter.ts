import { type Clock, messageOf, rethrowInvariant } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import { spaceLimits } from "./limits.ts";
import { needsDefragmentation } from "./policy.ts";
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
 * Runs the defragmentations that the policy asks for, and pauses after one that did not help.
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

  state(space: SpaceReading): "automatic" | "paused" | undefined {
    if (this.#isRunning) return "automatic";
    return this.#isPaused(space) ? "paused" : undefined;
  }

  /** @throws InvariantError; any other failure is logged */
  async run(space: SpaceReading): Promise<void> {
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
      if (isStopped() || !needsDefragmentation(gauge.read())) {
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

  #isPaused({ compactedBytes, quotaBytes }: SpaceReading): boolean {
    if (this.#pause === undefined || this.#options.clock.nowMs() >= this.#pause.endMs) return false;
    return compactedBytes - this.#pause.atBytes < spaceLimits.gainShareMin * quotaBytes;
  }
}
