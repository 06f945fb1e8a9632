import type { Clock } from "@kvorum/base";
import type { TransportLimits } from "./limits.js";

/** Data that a connection has sent faster than it can be processed, in order. */
export interface Backlog {
  readonly chunks: { readonly bytes: Buffer; readonly arrivedMs: number }[];
  /** Bytes of the first chunk that are done. */
  offset: number;
  bytes: number;
  /** Its socket is not read. */
  isPaused: boolean;
}

/** A connection, as far as its turn to read is concerned. */
export interface Reader {
  backlog: Backlog | undefined;
  /** Works off frames from `offset` on, `framesMax` at most. @returns where it stopped */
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
 *  chunk --> small, or little was read in this turn --> worked off at once
 *       `--> its connection waits in a ring            --> a share each, in turns
 * ```
 * A waiting connection's socket is still read, within bounds. So calls whose deadline passes
 * meanwhile are answered without being run, and the calls of a closed connection are dropped.
 */
export class ReadingTurns {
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

  /** Bytes that wait, of all connections. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Bytes have come from the socket: reads them now, or when it is the connection's turn. */
  arrived(reader: Reader, bytes: Buffer, nowMs: number): void {
    let offset = 0;
    if (reader.backlog === undefined && this.#isFree(bytes.length, nowMs)) {
      offset = reader.read(bytes, { offset, framesMax: FRAMES_MAX, arrivedMs: nowMs, nowMs });
      if (offset === bytes.length) return;
    }
    this.#hold(reader, { bytes, arrivedMs: nowMs }, offset);
  }

  /** The connection is closed: what it sent goes without work. */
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

  /** @param offset of the first byte to be read; above 0 for the first chunk of a backlog only */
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

  /** Reads for those who wait, one share after the other, until the turn is over. */
  readonly #turn = (): void => {
    this.#endMs = undefined;
    this.#readBytes = 0;
    let nowMs = this.#clock.nowMs();
    const endMs = nowMs + this.#limits.readTurnMs;
    let next = 0;
    // Those that still have something join the end and may come up again.
    for (; next < this.#ring.length && !this.#isOver(nowMs, endMs); next++) {
      nowMs = this.#readShare(this.#ring[next]!, nowMs);
    }
    this.#ring = this.#ring.slice(next);
    if (this.#ring.length === 0) return;
    this.#endMs = endMs;
    this.#clock.soon(this.#turn);
  };

  /** @returns the time after it */
  #readShare(reader: Reader, startMs: number): number {
    const { backlog } = reader;
    if (backlog === undefined) return startMs;
    const endMs = startMs + this.#limits.readShareMs;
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
    // Reading may have ended the connection, which counted all that was left.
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

/** Frames of a chunk that are read without a look at the clock: some milliseconds of small calls. */
const FRAMES_MAX = 1_024;
/** The same for those who wait for their turn. */
const FRAMES_AT_ONCE = 32;
