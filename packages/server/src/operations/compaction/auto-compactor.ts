import { ApiError, apiErrorText } from "@kvorum/api";
import { type Clock, type MainRevision, rethrowInvariant, type Timer } from "@kvorum/base";
import type { AutoCompaction } from "../../shared/config/config.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { PeriodicSchedule } from "./periodic-schedule.ts";
import { RevisionSchedule } from "./revision-schedule.ts";
import type { CompactionSchedule } from "./schedule.ts";

export interface AutoCompactorOptions {
  readonly auto:
    | Exclude<AutoCompaction, { readonly mode: "off" | "space" }>
    | { readonly mode: "space"; readonly schedule: CompactionSchedule };
  readonly clock: Clock;
  readonly logger: Logger;
  /** While this is false, the member only watches the revisions go by. */
  readonly mayCompact: () => boolean;
  readonly currentRevision: () => MainRevision;
  /** An ordinary compaction through the log. @throws ApiError */
  readonly compact: (revision: MainRevision) => Promise<void>;
}

/**
 * --auto-compaction-mode and -retention: compacts past revisions from time to time, through Raft
 * like a client's compaction. A failure is retried at the next check. Source: etcd's v3compactor.
 */
export class AutoCompactor {
  readonly #options: AutoCompactorOptions;
  readonly #schedule: CompactionSchedule;
  readonly #timer: Timer;
  #isCompacting = false;

  constructor(options: AutoCompactorOptions) {
    this.#options = options;
    const { auto, clock, currentRevision } = options;
    if (auto.mode === "space") this.#schedule = auto.schedule;
    else if (auto.mode === "revision") this.#schedule = new RevisionSchedule(auto);
    else {
      const begun = { auto, nowMs: clock.nowMs(), revision: currentRevision() };
      this.#schedule = new PeriodicSchedule(begun);
    }
    this.#timer = clock.every(this.#schedule.checkEveryMs, () => this.#check());
  }

  stop(): void {
    this.#timer.clear();
  }

  #check(): void {
    // One that hangs (no quorum, say) stops the rest: no further samples, no second proposal.
    if (this.#isCompacting) return;
    const { clock, currentRevision, mayCompact } = this.#options;
    const due = mayCompact() ? this.#schedule.due(clock.nowMs(), currentRevision()) : undefined;
    if (due === undefined) {
      this.#schedule.sample(currentRevision());
      return;
    }
    this.#isCompacting = true;
    this.#compact(due).finally(() => {
      this.#isCompacting = false;
      this.#schedule.sample(currentRevision());
    });
  }

  async #compact(due: MainRevision | Promise<MainRevision | undefined>): Promise<void> {
    const revision = await due;
    if (revision === undefined) return;
    const { auto, clock, logger, compact } = this.#options;
    const fields = { revision, ...this.#schedule.fields };
    const startMs = clock.nowMs();
    logger.info(`starting auto ${auto.mode} compaction`, fields);
    try {
      await compact(revision);
    } catch (error) {
      rethrowInvariant(error);
      // Compacted by somebody else: all that was wanted.
      if (!(error instanceof ApiError && error.message === apiErrorText("compacted"))) {
        logger.warn(`failed auto ${auto.mode} compaction`, { ...fields, error: String(error) });
        return;
      }
    }
    this.#schedule.compacted(revision, clock.nowMs());
    const took = `${(clock.nowMs() - startMs).toFixed(3)}ms`;
    logger.info(`completed auto ${auto.mode} compaction`, { ...fields, took });
  }
}
