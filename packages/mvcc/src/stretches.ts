import type { ReplyTaker } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import type { GrowingRead } from "./large-reads.js";
import { limits } from "./limits.js";
import type { StoreState } from "./store-state.js";

/** A read that can be interrupted between any two steps. */
export interface SteppedRead<Response> extends GrowingRead {
  /** Works for about `units`; see `limits.rangeChunkUnits`. @returns true when the reply is ready */
  step(units: number): boolean;
  response(): Response;
}

/** Who waits for a read. */
export interface RangeReader extends ReplyTaker {
  /** Once it is true, nothing more is read and the reply is not whole. */
  readonly cancelled: boolean;
}

/** Reads in one go, however long it takes. Each step fetches its records from the disk together. */
export function readAtOnce<Response>(read: SteppedRead<Response>): Response {
  while (!read.step(STEP_UNITS));
  return read.response();
}

/**
 * Completes a short read at once. A longer read takes several turns, with the revisions from
 * `oldest` on pinned against compaction, and ends early if the reader is gone.
 * @throws what a step throws; after the first stretch the promise is rejected with it
 */
export function readInStretches<Response>(
  { clock, pins, largeReads }: StoreState,
  read: SteppedRead<Response>,
  oldest: number,
  reader?: RangeReader,
): Response | Promise<Response> {
  if (workAStretch(clock, read)) return read.response();
  const release = pins.hold(oldest);
  return new Promise<Response>((resolve, reject) => {
    const goOn = (): void => {
      try {
        const isGone = reader?.cancelled === true;
        if (isGone || (largeReads.admits(read) && workAStretch(clock, read)))
          resolve(read.response());
        else clock.soon(goOn);
      } catch (error) {
        reject(error);
      }
    };
    clock.soon(goOn);
  }).finally(() => {
    largeReads.leave(read);
    release();
  });
}

/**
 * Goes on without a turn for others until a few milliseconds are over: a record costs a tenth of a
 * microsecond from a cache and many from a disk, and every turn may last long on a busy server.
 * @returns true when the reply is ready
 */
export function workAStretch(clock: Clock, read: SteppedRead<unknown>): boolean {
  const startMs = clock.nowMs();
  for (let done = 0; done < limits.rangeChunkUnits; ) {
    const step = done < STRETCH_UNITS_MIN ? FIRST_STEP_UNITS : STEP_UNITS;
    if (read.step(step)) return true;
    done += step;
    const mostMs = done < STRETCH_UNITS_MIN ? limits.rangeStallMs : STRETCH_MS;
    if (clock.nowMs() - startMs >= mostMs) return false;
  }
  return false;
}

/** How long a read keeps others waiting at one time, about. */
const STRETCH_MS = 3;
/**
 * The least work in one stretch unless it stalls, even if the process was descheduled meanwhile.
 */
const STRETCH_UNITS_MIN = 1_000 * limits.rangeFetchUnits;
/** Work between two looks at the clock until then. */
const FIRST_STEP_UNITS = limits.rangeStallRecords * limits.rangeFetchUnits;
/** The same from then on: about 0.1 ms from a cache, 1 ms from an engine. */
const STEP_UNITS = 250 * limits.rangeFetchUnits;
