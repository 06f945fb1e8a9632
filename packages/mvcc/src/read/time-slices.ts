import type { ResponseConsumer } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import type { GrowingRead } from "./large-reads.ts";

/** A read that can be interrupted between any two steps. */
export interface SteppedRead<Response> extends GrowingRead {
  /**
   * Works for about `units`; see `limits.rangeChunkUnits`. @returns true when the response is ready
   */
  step(units: number): boolean;
  response(): Response;
}

/** The consumer of a read. */
export interface RangeReader extends ResponseConsumer {
  /** Once true, the read stops and its response is incomplete. */
  readonly cancelled: boolean;
  /** Limits the read to the `TimeBudget` time slice, even if it is as short as a list page. */
  readonly sharesTurns?: boolean;
}

/** Reads in one go, however long it takes. Each step fetches its records from the disk together. */
export function readAtOnce<Response>(read: SteppedRead<Response>): Response {
  while (!read.step(STEP_UNITS));
  return read.response();
}

/**
 * Completes a short read at once. A longer read takes several turns, with the revisions from
 * `oldest` on pinned against compaction, and ends early if the reader is gone.
 * @throws what a step throws; after the first time slice the promise is rejected with it
 */
export function readInTimeSlices<Response>(
  state: StoreState,
  read: SteppedRead<Response>,
  oldest: number,
  reader?: RangeReader,
): Response | Promise<Response> {
  const { pins, largeReads, timeBudget } = state;
  const slicer = new TimeSlicer(state, read, reader);
  if (slicer.work()) return read.response();
  const release = pins.hold(oldest);
  return new Promise<Response>((resolve, reject) => {
    const resume = (): void => {
      try {
        const isGone = reader?.cancelled === true;
        if (isGone || (largeReads.admits(read) && slicer.work())) resolve(read.response());
        else timeBudget.soon(resume);
      } catch (error) {
        reject(error);
      }
    };
    timeBudget.soon(resume);
  }).finally(() => {
    largeReads.leave(read);
    release();
  });
}

/**
 * Runs a read for one time slice of a few milliseconds. The bound is time, since a record costs 0.1
 * us from a cache and far more from a disk, and a turn can be long on a busy server.
 * @returns true when the response is ready
 */
export function runTimeSlice(clock: Clock, read: SteppedRead<unknown>): boolean {
  const startMs = clock.nowMs();
  for (let done = 0, tookMs = 0; !isSliceOver({ done, tookMs });) {
    const step = done < SLICE_UNITS_MIN ? FIRST_STEP_UNITS : STEP_UNITS;
    if (read.step(step)) return true;
    done += step;
    tookMs = clock.nowMs() - startMs;
  }
  return false;
}

function isSliceOver({
  done,
  tookMs,
}: {
  readonly done: number;
  readonly tookMs: number;
}): boolean {
  if (done >= limits.rangeChunkUnits) return true;
  return tookMs >= (done < SLICE_UNITS_MIN ? limits.rangeStallMs : SLICE_MS);
}

/**
 * Gives one read a time slice per turn: that of `TimeBudget` if its reader asks, else a full one.
 */
class TimeSlicer {
  readonly #state: StoreState;
  readonly #read: SteppedRead<unknown>;
  readonly #reader: RangeReader | undefined;
  #sharedUnits = 0;

  constructor(state: StoreState, read: SteppedRead<unknown>, reader: RangeReader | undefined) {
    this.#state = state;
    this.#read = read;
    this.#reader = reader;
  }

  /** @returns true when the response is ready */
  work(): boolean {
    const { clock, timeBudget } = this.#state;
    const startMs = clock.nowMs();
    // Otherwise all pages in flight would complete in one turn as soon as more reads arrive.
    const isSharedPage = this.#sharedUnits > 0 && this.#sharedUnits < SLICE_UNITS_MIN;
    const isShared = isSharedPage || this.#reader?.sharesTurns;
    const isReady = isShared ? this.#runSharedSlice(startMs) : runTimeSlice(clock, this.#read);
    timeBudget.notePiece(startMs);
    return isReady;
  }

  #runSharedSlice(startMs: number): boolean {
    const { clock, records, timeBudget } = this.#state;
    const sliceMs = timeBudget.ms;
    // The records of one step are fetched from the disk together.
    const unitsMin = records.isCold ? FIRST_STEP_UNITS : SHARED_STEP_UNITS_MIN;
    for (let done = 0, tookMs = 0; tookMs < sliceMs && !isSliceOver({ done, tookMs });) {
      // Steps double while there is time for that.
      const units = tookMs < sliceMs / 2 ? done : done / 4;
      const step = Math.min(STEP_UNITS, unitsMin * Math.max(1, Math.floor(units / unitsMin)));
      if (this.#read.step(step)) return true;
      done += step;
      this.#sharedUnits += step;
      tookMs = clock.nowMs() - startMs;
    }
    return false;
  }
}

/** The smallest step in a shared slice. Source: leveldb takes 0.3 ms for ten cluster objects. */
const SHARED_STEP_UNITS_MIN = 10 * limits.rangeFetchUnits;
/** The approximate length of a full time slice. */
const SLICE_MS = 3;
/** The least work in one time slice unless it stalls, even if the process was descheduled. */
const SLICE_UNITS_MIN = 1_000 * limits.rangeFetchUnits;
/** Work between two clock checks, until that minimum is reached. */
const FIRST_STEP_UNITS = limits.rangeStallRecords * limits.rangeFetchUnits;
/** Work between later clock checks: about 0.1 ms from a cache, 1 ms from an engine. */
const STEP_UNITS = 250 * limits.rangeFetchUnits;
