import { assert, type LogIndex, violated } from "@kvorum/base";
import type { Entry, HardState } from "@kvorum/raft";
import { BATCH_BUFFER_KEPT_BYTES, BATCH_BUFFER_START_BYTES, SEGMENT_BYTES } from "../limits.ts";
import { purgeOldest } from "../purge.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { LogTail } from "./log-tail.ts";
import {
  type CreateWalOptions,
  createLog,
  type LogEnd,
  type OpenWalOptions,
  openLog,
  type WalOptions,
} from "./open-log.ts";
import type { WalContent } from "./read-wal.ts";
import { RecordEncoder } from "./record-encoder.ts";
import { encodeWalSnapshot, isEmptyHardState, RecordType, type WalSnapshot } from "./records.ts";
import type { Repair } from "./repair.ts";
import { parseSegmentName, type SegmentName, segmentName } from "./segment-name.ts";

export interface OpenedWal extends WalContent {
  /** Ready for appending. */
  readonly wal: Wal;
  /** The torn tail that was cut off, if there was one. The caller should log it. */
  readonly repair: Repair | undefined;
}

/** The records of one positioned write, and the promise that their appenders wait for. */
interface Batch {
  /** This, `parts` and `length` are set when the batch is sealed. */
  buffer: Buffer;
  parts: readonly Uint8Array[];
  length: number;
  readonly position: number;
  /** Set when the batch opens a new segment; the batch then starts with that segment's head. */
  readonly opens: SegmentName | undefined;
  readonly settled: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: StorageError) => void;
}

/**
 * A member's write-ahead log, in etcd's format. Appends are encoded at the call, in call order,
 * into the batch that is open; one write is in flight at a time, and when it ends the open batch
 * follows as the next write. So a lone append is one durable write, and appends that come during a
 * write share the next one (group commit).
 *
 *     append -> open batch --(disk idle)--> write in flight --> settled
 *                   ^ segment full: sealed; the next batch opens a new segment with its head
 *
 * Invariants: bytes reach a file in the order of the checksum chain; an append is acknowledged only
 * when it and all before it are durable; after a failed write nothing is written any more, because
 * what is on the disk is unknown until the WAL is read again.
 *
 * A hard state that only moves the commit index need not be durable (Raft learns it anew), and with
 * a durable file every write is a sync. So it is kept in memory and goes with the next batch, where
 * a newer one usually replaces it: it costs nothing. etcd keeps it in its page buffer instead.
 *
 * Rejected: a second, non-durable handle for such writes, which would cost a system call each and
 * leave the file half synced; one write per append without the shared batch, which halves the rate
 * of many small appends.
 */
export class Wal {
  /** Each purge asks it from which sequence number on the segments stay, even if released. */
  retainedSequence: (() => Promise<number>) | undefined;
  /** A segment is cut at this size if that is less than the usual one. */
  segmentBytesMax = Number.POSITIVE_INFINITY;
  readonly #options: WalOptions;
  readonly #segmentBytes: number;
  readonly #metadataBytes: Uint8Array;
  readonly #encoder: RecordEncoder;
  readonly #tail: LogTail;
  /** Segments that a start may need, oldest first; the last one is (or will next be) written. */
  #held: SegmentName[];
  /** The offset of the next record, in the segment that is being encoded. */
  #position: number;
  #lastIndex: LogIndex;
  #hardState: HardState;
  /** True while `#hardState` is newer than what was encoded. */
  #isStateDeferred = false;
  /** What `saveHistory` was last given. */
  #history: Uint8Array | undefined;
  /** Encoded and not yet written, oldest first. */
  readonly #queue: Batch[] = [];
  /** The last batch of the queue, while it accepts more records. */
  #open: Batch | undefined;
  /** The batch that is being written. */
  #inFlight: Batch | undefined;
  #spareBuffer: Buffer | undefined;
  /** Settles when the queue is empty; undefined while the disk is idle. */
  #writing: Promise<void> | undefined;
  #failure: StorageError | undefined;
  /** Settles when no segment is being removed. */
  #purging: Promise<unknown> = DONE;
  #purgesAsked = 0;
  #closing: Promise<void> | undefined;

  private constructor(options: WalOptions, end: LogEnd) {
    const { segmentBytes = SEGMENT_BYTES, isDurable = true } = options;
    this.#options = options;
    this.#segmentBytes = segmentBytes;
    this.#metadataBytes = end.metadataBytes;
    this.#encoder = new RecordEncoder(end.crc, NO_BYTES);
    this.#tail = new LogTail({ ...options, segmentBytes, isDurable }, end);
    this.#held = [...end.segments];
    this.#position = end.position;
    this.#lastIndex = end.lastIndex;
    this.#hardState = end.hardState;
  }

  /**
   * Creates a WAL. Its parent directory must be there.
   * @throws StorageError "EXISTS" | "NO_SPACE" | "IO"
   */
  static async create(options: CreateWalOptions): Promise<Wal> {
    return new Wal(options, await createLog(options));
  }

  /**
   * Reads the WAL from a snapshot on, cuts off a torn tail, and makes it ready for appending. Call
   * `secureLog` first: only then is what the previous process wrote durable. The entries' data are
   * views of larger buffers. A snapshot that the WAL doesn't know is not an error here; `readWal`
   * reports it.
   * @throws StorageError "CORRUPT" | "NOT_FOUND" | "SNAPSHOT_MISMATCH" | "NO_SPACE" | "IO"
   */
  static async open(options: OpenWalOptions): Promise<OpenedWal> {
    const { content, end, repair } = await openLog(options);
    return { ...content, repair, wal: new Wal(options, end) };
  }

  /**
   * Appends `entries`, then `hardState`. Entries must follow the last one without a gap, or replace
   * some of the last ones. With `sync` the promise resolves when everything is durable. With
   * neither `sync` nor entries, the state is only kept in memory (see above). The entries' data is
   * borrowed until the promise settles.
   * @throws StorageError (by rejection) "NO_SPACE" | "IO"; the WAL must then be opened again, and
   *   what was rejected may or may not be found in it. "CLOSED" after `close`.
   */
  append(
    hardState: HardState | undefined,
    entries: readonly Entry[],
    { sync }: { readonly sync: boolean },
  ): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (hardState !== undefined && !isEmptyHardState(hardState)) {
      this.#hardState = hardState;
      this.#isStateDeferred = true;
    }
    if (entries.length === 0 && (!sync || !this.#isStateDeferred)) {
      return sync ? ((this.#queue.at(-1) ?? this.#inFlight)?.settled ?? DONE) : DONE;
    }
    const batch = this.#openBatch();
    this.#encoder.reserve(entries);
    for (let i = 0; i < entries.length; i++) this.#encodeEntry(entries[i]!);
    this.#encodeDeferredState();
    this.#close(batch);
    return batch.settled;
  }

  /**
   * Appends a snapshot record, durable when the promise resolves; the .snap file and the engine's
   * data must be durable before. A record with an index above 0 needs its conf state.
   */
  saveSnapshot(snapshot: WalSnapshot): Promise<void> {
    assert(
      snapshot.index === 0 || snapshot.confState !== undefined,
      `a snapshot record of index ${snapshot.index} must carry a conf state`,
    );
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const batch = this.#openBatch();
    // A start trusts the record only when the commit index in the WAL has reached it.
    this.#encodeDeferredState();
    this.#encoder.record(RecordType.Snapshot, encodeWalSnapshot(snapshot));
    this.#lastIndex = Math.max(this.#lastIndex, snapshot.index);
    this.#close(batch);
    return batch.settled;
  }

  /**
   * Repeats the hard state with the member's history in it, durable when the promise resolves. Each
   * later segment begins with it too, so that it outlives the purge.
   */
  saveHistory(history: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (isEmptyHardState(this.#hardState)) return DONE;
    this.#history = history;
    const batch = this.#openBatch();
    this.#encodeState(history);
    this.#close(batch);
    return batch.settled;
  }

  /**
   * Makes the next append, which must follow in the same turn, atomic: it goes into a new segment,
   * which gets its name only once that write is durable.
   */
  beginSegment(): void {
    if (this.#open !== undefined) this.#seal(this.#open);
    this.#startSegment();
  }

  /** The commit index of the last hard state passed in. */
  get commitIndex(): LogIndex {
    return this.#hardState.commit;
  }

  /** How many segments begin with an entry above `after`, and not above `upTo`. */
  segmentsBetween(after: LogIndex, upTo: LogIndex): number {
    let count = 0;
    for (let i = this.#held.length - 1; i >= 0 && this.#held[i]!.index > after; i--) {
      if (this.#held[i]!.index <= upTo) count++;
    }
    return count;
  }

  /** The last entry before the newest `count` segments that begin by `upTo`; 0 if none is held. */
  indexBeforeSegments(count: number, upTo: LogIndex): LogIndex {
    const first = this.#held.findLastIndex(({ index }) => index <= upTo) + 1 - count;
    if (first <= 0) return 0;
    // A segment that began in a tail which was overwritten has a higher index than the next ones.
    return this.#held.slice(first).reduce((least, { index }) => Math.min(least, index), upTo) - 1;
  }

  /**
   * Releases the segments that a start from a snapshot at `index` doesn't need: all before the last
   * one whose first index is below `index`. `purge` may then remove them.
   */
  releaseTo(index: LogIndex): void {
    const above = this.#held.findIndex((segment) => segment.index >= index);
    const keepFrom = (above === -1 ? this.#held.length : above) - 1;
    if (keepFrom > 0) this.#held = this.#held.slice(keepFrom);
  }

  /**
   * Removes the oldest released segments as long as more than `maxWals` are there; 0 keeps all.
   * Closing the WAL stops the purge after the current segment. A purge is no longer throttled once
   * the next is requested, so it keeps up with any rate of writes.
   * @returns the names removed
   */
  purge(maxWals: number): Promise<string[]> {
    const number = ++this.#purgesAsked;
    const isBehind = () => this.#purgesAsked > number;
    const purged = this.#purging.then(() => this.#purge(maxWals, isBehind));
    this.#purging = purged.catch(ignore);
    return purged;
  }

  /** Writes what was deferred, waits for all writes and closes the files; idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#closeOnce();
    return this.#closing;
  }

  async #closeOnce(): Promise<void> {
    const { directory } = this.#options;
    if (this.#failure === undefined) {
      if (this.#isStateDeferred) {
        const batch = this.#openBatch();
        this.#encodeDeferredState();
        this.#close(batch);
        // A power loss could have lost this state too, so a failure doesn't stop the close.
        batch.settled.catch(ignore);
      }
      this.#failure = new StorageError("CLOSED", `the log in ${directory} is closed`);
    }
    await this.#writing;
    await this.#purging;
    try {
      await this.#tail.close();
    } catch (cause) {
      throw fromSystemError(cause, "close the log in", directory);
    }
  }

  async #purge(maxWals: number, isBehind: () => boolean): Promise<string[]> {
    const { fs, directory, clock } = this.#options;
    const skipsPauses = () => this.#closing !== undefined;
    const files = { fs, directory, suffix: ".wal", keep: maxWals };
    try {
      const retained = (await this.retainedSequence?.()) ?? Number.POSITIVE_INFINITY;
      const isFree = (name: string) => {
        const keptFrom = Math.min(this.#held[0]!.sequence, retained);
        return (parseSegmentName(name)?.sequence ?? keptFrom) < keptFrom;
      };
      return await purgeOldest({ ...files, isFree, clock, skipsPauses, isBehind });
    } catch (cause) {
      throw fromSystemError(cause, "purge segments in", directory);
    }
  }

  #encodeEntry(entry: Entry): void {
    if (entry.index > this.#lastIndex + 1) {
      violated(`entry ${entry.index} would leave a gap in the log after ${this.#lastIndex}`);
    }
    this.#encoder.entry(entry);
    this.#lastIndex = entry.index;
  }

  #encodeDeferredState(): void {
    if (this.#isStateDeferred) this.#encodeState();
  }

  /** The open batch is written only when all before it are durable, and its stamp says so. */
  #encodeState(history?: Uint8Array): void {
    const { position } = this.#open!;
    const durableBytes = this.#options.isDurable === false ? 0 : position;
    const offsetBytes = position + this.#encoder.length;
    this.#encoder.state(this.#hardState, history, { durableBytes, offsetBytes });
    this.#isStateDeferred = false;
  }

  /** Returns the batch that accepts records now, opening one if needed. */
  #openBatch(opens?: SegmentName): Batch {
    if (this.#open !== undefined) return this.#open;
    const buffer = this.#spareBuffer ?? Buffer.allocUnsafeSlow(BATCH_BUFFER_START_BYTES);
    this.#spareBuffer = undefined;
    this.#encoder.startBatch(buffer);
    let resolve = ignore;
    let reject: (error: StorageError) => void = ignore;
    const settled = new Promise<void>((onResolve, onReject) => {
      resolve = onResolve;
      reject = onReject;
    });
    const position = this.#position;
    const batch = { buffer, parts: [], length: 0, position, opens, settled, resolve, reject };
    this.#open = batch;
    this.#queue.push(batch);
    return batch;
  }

  /** Ends an append: seals the batch when the segment is full, and starts writing when idle. */
  #close(batch: Batch): void {
    this.#position = batch.position + this.#encoder.length;
    if (this.#position >= Math.min(this.#segmentBytes, this.segmentBytesMax)) {
      this.#seal(batch);
      this.#startSegment();
    }
    this.#writing ??= this.#write();
  }

  /** Closes the open batch to further records, and detaches the encoder from its memory. */
  #seal(batch: Batch): void {
    batch.buffer = this.#encoder.buffer;
    batch.parts = this.#encoder.parts();
    batch.length = this.#encoder.length;
    this.#encoder.startBatch(NO_BYTES);
    this.#open = undefined;
  }

  /**
   * The checksums of a segment's head take part in the chain, so the head is encoded as soon as the
   * segment before is full, ahead of any later append.
   */
  #startSegment(): void {
    const name = segmentName(this.#held.at(-1)!.sequence + 1, this.#lastIndex + 1);
    this.#held.push(name);
    this.#position = 0;
    const batch = this.#openBatch(name);
    this.#encoder.crcRecord();
    this.#encoder.record(RecordType.Metadata, this.#metadataBytes);
    if (!isEmptyHardState(this.#hardState)) this.#encodeState(this.#history);
    this.#position = this.#encoder.length;
    // Nobody may be waiting for this one; a failure shows at the next append.
    batch.settled.catch(ignore);
  }

  async #write(): Promise<void> {
    for (let batch = this.#queue.shift(); batch !== undefined; batch = this.#queue.shift()) {
      if (batch === this.#open) this.#seal(batch);
      this.#inFlight = batch;
      try {
        await this.#writeBatch(batch);
        batch.resolve();
        if (batch.buffer.length <= BATCH_BUFFER_KEPT_BYTES) this.#spareBuffer = batch.buffer;
        // Zero-fill after the batch has resolved, so that under light load no append waits for it.
        if (this.#tail.wantsZeros) await this.#writeZeros();
      } catch (cause) {
        this.#fail(fromSystemError(cause, "append to", this.#options.directory), batch);
        break;
      }
    }
    this.#inFlight = undefined;
    this.#writing = undefined;
  }

  async #writeBatch(batch: Batch): Promise<void> {
    const { clock, onWritten } = this.#options;
    const startedMs = clock?.nowMs() ?? 0;
    if (batch.opens === undefined) await this.#tail.append(batch.parts);
    else await this.#tail.cut(batch.opens, batch.parts);
    onWritten?.((clock?.nowMs() ?? 0) - startedMs, batch.length);
  }

  /** Timed like a batch, since the next one may wait for it. A failure shows at the next append. */
  async #writeZeros(): Promise<void> {
    const { clock, onWritten } = this.#options;
    const startedMs = clock?.nowMs() ?? 0;
    await this.#tail.writeZeros();
    onWritten?.((clock?.nowMs() ?? 0) - startedMs, 0);
  }

  #fail(error: StorageError, batch: Batch): void {
    this.#failure = error;
    this.#open = undefined;
    for (const waiting of [batch, ...this.#queue.splice(0)]) waiting.reject(error);
  }
}

const NO_BYTES = Buffer.alloc(0);
const DONE = Promise.resolve();

function ignore(): void {}
