import type { Clock } from "@kvorum/base";
import type { TransportLimits } from "../limits.ts";

/** Data that a connection has sent faster than it can be processed, in order. */
export interface Backlog {
  readonly chunks: { readonly bytes: Buffer; readonly arrivedMs: number }[];
  /** Bytes of the first chunk that are done. */
  offset: number;
  bytes: number;
  /** Its socket is not read. */
  isPaused: boolean;
}

/** A connection, as the read scheduler sees it. */
export interface Reader {
  backlog: Backlog | undefined;
  /** Processes at most `framesMax` frames from `offset` on. @returns where it stopped */
  read(chunk: Buffer, from: ReadFrom): number;
  pause(): void;
  resume(): void;
}

export interface ReadFrom {
  readonly offset: number;
  readonly framesMax: number;
  /** Deadlines count from here. */
  readonly arrivedMs: number;
  readonly nowMs: number;
}

/**
 * Shares the event loop among a server's connections. A request is served as it is read, so a few
 * clients that send more than can be served would keep everybody else waiting for seconds:
 *
 * ```
 *  chunk --> small, or little was read in this turn --> processed at once
 *       `--> its connection waits in a ring            --> a time slice each, round-robin
 * ```
 * A waiting connection's socket is still read, within bounds. So calls whose deadline passes
 * meanwhile get a response without being run, and the calls of a closed connection are dropped.
 */
export class ReadScheduler {
  readonly #clock: Clock;
  readonly #limits: TransportLimits;
  #ring: Reader[] = [];
  #heldBytes = 0;
  /** When the current turn's time for reading runs out; undefined between turns. */
  #endMs: number | undefined;
  /** Bytes read in it. */
  #readBytes = 0;

  constructor(clock: Clock, limits: TransportLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** The backlog of all connections, in bytes. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Processes bytes from the socket now, or adds them to the connection's backlog. */
  arrived(reader: Reader, bytes: Buffer, nowMs: number): void {
    let offset = 0;
    if (reader.backlog === undefined && this.#isFree(bytes.length, nowMs)) {
      offset = reader.read(bytes, { offset, framesMax: FRAMES_MAX, arrivedMs: nowMs, nowMs });
      if (offset === bytes.length) return;
    }
    this.#hold(reader, { bytes, arrivedMs: nowMs }, offset);
  }

  /** Discards the backlog of a closed connection. */
  drop(reader: Reader): void {
    const { backlog } = reader;
    if (backlog === undefined) return;
    this.#heldBytes -= backlog.bytes;
    reader.backlog = undefined;
    if (backlog.isPaused) reader.resume();
  }

  #isFree(bytes: number, nowMs: number): boolean {
    if (bytes < this.#limits.lightChunkBytes) return true;
    if (this.#endMs === undefined) {
      this.#endMs = nowMs + this.#limits.readTurnMs;
      this.#clock.soon(this.#turn);
    }
    if (this.#ring.length > 0 || this.#isOver(nowMs, this.#endMs)) return false;
    this.#readBytes += bytes;
    return true;
  }

  /** A turn reads its minimum of bytes even if the process was descheduled for a while. */
  #isOver(nowMs: number, endMs: number): boolean {
    return nowMs >= endMs && this.#readBytes >= this.#limits.readTurnBytesMin;
  }

  /** @param offset where reading begins; above 0 only for the first chunk of a backlog */
  #hold(reader: Reader, chunk: Backlog["chunks"][number], offset: number): void {
    let { backlog } = reader;
    if (backlog === undefined) {
      backlog = { chunks: [], offset, bytes: 0, isPaused: false };
      reader.backlog = backlog;
      this.#ring.push(reader);
    }
    backlog.chunks.push(chunk);
    backlog.bytes += chunk.bytes.length - offset;
    this.#heldBytes += chunk.bytes.length - offset;
    const { backlogBytesMax, backlogsBytesMax } = this.#limits;
    if (backlog.bytes < backlogBytesMax && this.#heldBytes < backlogsBytesMax) return;
    backlog.isPaused = true;
    reader.pause();
  }

  /** Gives backlogged connections one time slice each, round-robin, until the turn's time is up. */
  readonly #turn = (): void => {
    this.#endMs = undefined;
    this.#readBytes = 0;
    let nowMs = this.#clock.nowMs();
    const endMs = nowMs + this.#limits.readTurnMs;
    let next = 0;
    // A connection with data left rejoins the end of the ring, and may run again in this turn.
    for (; next < this.#ring.length && !this.#isOver(nowMs, endMs); next++) {
      nowMs = this.#readTimeSlice(this.#ring[next]!, nowMs);
    }
    this.#ring = this.#ring.slice(next);
    if (this.#ring.length === 0) return;
    this.#endMs = endMs;
    this.#clock.soon(this.#turn);
  };

  /** @returns the time at the end of the slice */
  #readTimeSlice(reader: Reader, startMs: number): number {
    const { backlog } = reader;
    if (backlog === undefined) return startMs;
    const endMs = startMs + this.#limits.readSliceMs;
    let nowMs = startMs;
    while (backlog.bytes > 0 && nowMs < endMs) {
      this.#readSome(reader, backlog, nowMs);
      if (reader.backlog !== backlog) return this.#clock.nowMs();
      nowMs = this.#clock.nowMs();
    }
    if (backlog.bytes === 0) reader.backlog = undefined;
    else this.#ring.push(reader);
    if (backlog.isPaused && backlog.bytes < this.#limits.backlogBytesMax >> 1) {
      backlog.isPaused = false;
      reader.resume();
    }
    return nowMs;
  }

  #readSome(reader: Reader, backlog: Backlog, nowMs: number): void {
    const { bytes, arrivedMs } = backlog.chunks[0]!;
    const { offset } = backlog;
    const end = reader.read(bytes, { offset, framesMax: FRAMES_AT_ONCE, arrivedMs, nowMs });
    // Reading may have closed the connection; `drop` has then subtracted its whole backlog.
    if (reader.backlog !== backlog) return;
    backlog.bytes -= end - offset;
    this.#heldBytes -= end - offset;
    this.#readBytes += end - offset;
    backlog.offset = end;
    if (end < bytes.length) return;
    backlog.chunks.shift();
    backlog.offset = 0;
  }
}

/** Frames processed without checking the clock: a few milliseconds of small calls. */
const FRAMES_MAX = 1_024;
/** The same limit for backlogged connections. */
const FRAMES_AT_ONCE = 32;
