import { type MemberId, messageOf, rethrowInvariant, type Timer } from "@kvorum/base";
import { scrubStore } from "@kvorum/mvcc";
import type { MemberOptions } from "../../../boot/member-options.ts";
import { memberPath } from "../../../data-dir/data-dir-paths.ts";
import { isCorruption } from "../../../state-machine/store/is-corruption.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import type { SeenCorruption } from "../../../state-machine/store/seen-corruption.ts";
import { firstScrubDelayMs, nextScrubDelayMs, type ScrubSchedule } from "./scrub-schedule.ts";

export interface ScrubberOptions {
  readonly id: MemberId;
  readonly member: Pick<MemberOptions, "fs" | "clock" | "logger" | "scrubIntervalMs">;
  readonly members: () => readonly MemberId[];
  readonly memberDirectory: string;
  readonly opened: Pick<OpenedStore, "buffered">;
  readonly corruption: SeenCorruption;
  /** Called each time a scrub fails on a store that was already found corrupt. `stop` awaits it. */
  readonly onConfirmed: (stopping: AbortSignal) => Promise<void>;
}

/** A scrub pauses this many times as long as it has read, like the other background scans. */
const PAUSE_FACTOR = 9;

/** The wait before a scrub checks a first sign of corruption, so that a transient EIO can end. */
const RECHECK_MS = 5_000;

/** The wait after a scrub has failed for another reason, such as a lack of file descriptors. */
const RETRY_MS = 600_000;

/**
 * Reads the whole store in the background, to find corruption in records that no request reads. It
 * also checks each first sign of corruption, even if periodic scrubs are off: a scrub that passes
 * clears it, and one that fails confirms it.
 */
export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #path: string;
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #lastSuccessMs: number | undefined;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    this.#path = memberPath(options, "lastScrub");
  }

  /** The wall-clock time of the last successful scrub, even before a restart; undefined if none. */
  get lastSuccessMs(): number | undefined {
    return this.#lastSuccessMs;
  }

  /** Call it once the cluster's members are known. */
  async start(): Promise<void> {
    const { corruption, member } = this.#options;
    if (member.scrubIntervalMs) this.#lastSuccessMs = await this.#readLastSuccess();
    corruption.onNoticed(() => this.#scheduleIn(RECHECK_MS));
    const schedule = this.#schedule();
    if (corruption.error !== undefined) this.#scheduleIn(RECHECK_MS);
    else this.#scheduleIn(schedule && firstScrubDelayMs(schedule, this.#lastSuccessMs));
  }

  /** Resolves when the store is no longer read. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.clear();
    await this.#running;
  }

  /**
   * Schedules the next scrub. It does nothing while one runs, since that schedules its successor.
   */
  #scheduleIn(delayMs: number | undefined): void {
    this.#timer?.clear();
    if (delayMs === undefined || this.#running || this.#stopping.signal.aborted) return;
    this.#timer = this.#options.member.clock.after(delayMs, () => {
      this.#running = this.#run().then((nextMs) => {
        this.#running = undefined;
        this.#scheduleIn(nextMs);
      });
    });
  }

  /**
   * Runs one scrub.
   * @returns the delay until the next one; undefined if none is due
   */
  async #run(): Promise<number | undefined> {
    const { opened, corruption, member, onConfirmed } = this.#options;
    const { clock, logger } = member;
    const { buffered } = opened;
    const suspected = corruption.error;
    const startMs = clock.nowMs();
    try {
      await this.#scrub();
    } catch (error) {
      rethrowInvariant(error);
      if (this.#stopping.signal.aborted) return undefined;
      // A leader's snapshot has replaced the store, so the error says nothing about the new one.
      if (opened.buffered !== buffered) return RECHECK_MS;
      if (!isCorruption(error)) {
        logger.warn("failed to scrub the store; trying again later", { error: messageOf(error) });
        return Math.min(RETRY_MS, member.scrubIntervalMs || RETRY_MS);
      }
      corruption.notice(error);
      if (suspected === undefined) return RECHECK_MS;
      await onConfirmed(this.#stopping.signal);
      return this.#nextDelayMs();
    }
    if (corruption.error !== suspected) return RECHECK_MS;
    if (suspected !== undefined) {
      logger.warn("the store has passed a scrub after an error", { error: suspected.message });
      corruption.clear();
    }
    logger.info("finished scrub", { "took-ms": Math.round(clock.nowMs() - startMs) });
    await this.#recordSuccess();
    return corruption.error === undefined ? this.#nextDelayMs() : RECHECK_MS;
  }

  async #scrub(): Promise<void> {
    const { opened, member } = this.#options;
    const { buffered } = opened;
    const { signal } = this.#stopping;
    const isStopped = () => signal.aborted || opened.buffered !== buffered;
    await scrubStore(buffered, { clock: member.clock, pauseFactor: () => PAUSE_FACTOR, isStopped });
    if (isStopped()) throw new Error("the scrub was stopped, or the store was replaced");
  }

  #nextDelayMs(): number | undefined {
    const schedule = this.#schedule();
    return schedule && nextScrubDelayMs(schedule);
  }

  #schedule(): ScrubSchedule | undefined {
    const { id, members, member } = this.#options;
    const { scrubIntervalMs: intervalMs, clock } = member;
    return intervalMs ? { intervalMs, id, members: members(), wallMs: clock.wallMs() } : undefined;
  }

  /** A torn or unreadable file is ignored, which only makes the next scrub come earlier. */
  async #readLastSuccess(): Promise<number | undefined> {
    const { fs, logger } = this.#options.member;
    try {
      if ((await fs.stat(this.#path)) === undefined) return undefined;
      const text = String(await fs.readFile(this.#path));
      return /^\d{1,15}\n$/.test(text) ? Number(text) : undefined;
    } catch (error) {
      logger.warn("failed to read the time of the last scrub", { error: messageOf(error) });
      return undefined;
    }
  }

  async #recordSuccess(): Promise<void> {
    const { fs, clock, logger } = this.#options.member;
    this.#lastSuccessMs = Math.floor(clock.wallMs());
    await fs.writeFile(this.#path, Buffer.from(`${this.#lastSuccessMs}\n`)).catch((error) => {
      logger.warn("failed to record the time of the scrub", { error: messageOf(error) });
    });
  }
}
