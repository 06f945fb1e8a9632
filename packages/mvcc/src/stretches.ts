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
  /** The read should take only its `TurnShare`, even if it is as short as a page. */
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
 * @throws what a step throws; after the first stretch the promise is rejected with it
 */
export function readInStretches<Response>(
  state: StoreState,
  read: SteppedRead<Response>,
  oldest: number,
  reader?: RangeReader,
): Response | Promise<Response> {
  const { pins, largeReads, turnShare } = state;
  const stretches = new Stretches(state, read, reader);
  if (stretches.work()) return read.response();
  const release = pins.hold(oldest);
  return new Promise<Response>((resolve, reject) => {
    const goOn = (): void => {
      try {
        const isGone = reader?.cancelled === true;
        if (isGone || (largeReads.admits(read) && stretches.work())) resolve(read.response());
        else turnShare.soon(goOn);
      } catch (error) {
        reject(error);
      }
    };
    turnShare.soon(goOn);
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
  for (let done = 0, tookMs = 0; !isStretchOver({ done, tookMs }); ) {
    const step = done < STRETCH_UNITS_MIN ? FIRST_STEP_UNITS : STEP_UNITS;
    if (read.step(step)) return true;
    done += step;
    tookMs = clock.nowMs() - startMs;
  }
  return false;
}

function isStretchOver({
  done,
  tookMs,
}: {
  readonly done: number;
  readonly tookMs: number;
}): boolean {
  if (done >= limits.rangeChunkUnits) return true;
  return tookMs >= (done < STRETCH_UNITS_MIN ? limits.rangeStallMs : STRETCH_MS);
}

/** Gives one read its time in each turn: its share if its reader wants that, else a whole stretch. */
class Stretches {
  readonly #state: StoreState;
  readonly #read: SteppedRead<unknown>;
  readonly #reader: RangeReader | undefined;
  #sharedUnits = 0;

  constructor(state: StoreState, read: SteppedRead<unknown>, reader: RangeReader | undefined) {
    this.#state = state;
    this.#read = read;
    this.#reader = reader;
  }

  /** @returns true when the reply is ready */
  work(): boolean {
    const { clock, turnShare } = this.#state;
    const startMs = clock.nowMs();
    // Otherwise all pages under way would be completed in one turn as soon as more reads arrive.
    const isSharedPage = this.#sharedUnits > 0 && this.#sharedUnits < STRETCH_UNITS_MIN;
    const isShared = isSharedPage || this.#reader?.sharesTurns;
    const isReady = isShared ? this.#workAShare(startMs) : workAStretch(clock, this.#read);
    turnShare.notePiece(startMs);
    return isReady;
  }

  #workAShare(startMs: number): boolean {
    const { clock, records, turnShare } = this.#state;
    const shareMs = turnShare.ms;
    // The records of one step are fetched from the disk together.
    const unitsMin = records.isCold ? FIRST_STEP_UNITS : SHARED_STEP_UNITS_MIN;
    for (let done = 0, tookMs = 0; tookMs < shareMs && !isStretchOver({ done, tookMs }); ) {
      // Steps double while there is time for that.
      const units = tookMs < shareMs / 2 ? done : done / 4;
      const step = Math.min(STEP_UNITS, unitsMin * Math.max(1, Math.floor(units / unitsMin)));
      if (this.#read.step(step)) return true;
      done += step;
      this.#sharedUnits += step;
      tookMs = clock.nowMs() - startMs;
    }
    return false;
  }
}

/** The shortest step of a share. Source: leveldb takes some 0.3 ms for ten of a cluster's objects. */
const SHARED_STEP_UNITS_MIN = 10 * limits.rangeFetchUnits;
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
