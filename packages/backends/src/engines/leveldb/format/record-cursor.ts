import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";

/**
 * A cursor in one sorted run of a store: record versions by key, the newest version first. Its
 * fields are valid until it moves.
 */
export interface RecordCursor {
  /** The stored key is the first `keyLength` bytes. */
  readonly key: Buffer;
  readonly keyLength: number;
  /**
   * The sequence number; newer versions have higher ones. The record's checksum doesn't cover it,
   * so call `check` before relying on it.
   */
  readonly sequence: number;
  /** False for a deletion, which has no value. */
  readonly isPut: boolean;
  /** The stored value is at [valueStart, valueEnd). */
  readonly values: Buffer;
  readonly valueStart: number;
  readonly valueEnd: number;
  /** Moves to the next version; the first call moves to the first. Returns false at the end. */
  advance(): boolean;
  /**
   * Verifies the version at the cursor. A caller that consumes a put can skip this, because it
   * verifies the record's own checksum.
   * @throws BackendError "CORRUPT"
   */
  check(): void;
}

/** Stored keys: `gte` inclusive, `lt` exclusive. */
export interface StoredRange {
  readonly gte: Buffer;
  readonly lt: Buffer;
}

/** Bytes skipped between two pauses: the size of a scan batch. */
const PASSED_BYTES_MAX = 1 << 20;

/** Compares the cursor's key with `key` bytewise: negative, 0 or positive. */
export function compareKey(cursor: RecordCursor, key: Buffer, keyLength: number): number {
  const mine = cursor.key;
  const common = Math.min(cursor.keyLength, keyLength);
  for (let i = 0; i < common; i++) {
    const difference = mine[i]! - key[i]!;
    if (difference !== 0) return difference;
  }
  return cursor.keyLength - keyLength;
}

/**
 * Merges several runs in key order, and checks that order. For each key it returns the newest
 * version in any run, unless that is a deletion.
 *
 * An unchecked key is trusted only for returning its own record. Before a key makes the merge skip
 * a version, switch to another run or stop, the merge has the cursor check that version. So
 * corruption can't hide a record unnoticed.
 */
export class RecordMerge {
  readonly #directory: string;
  readonly #lt: Buffer;
  readonly #onParted: ((key: Buffer) => void) | undefined;
  /** The runs that still have records. */
  readonly #runs: RecordCursor[] = [];
  #current: RecordCursor | undefined;
  /** The run with the second-lowest key. Knowing it makes most steps a single comparison. */
  #following: RecordCursor | undefined;
  #lastKey: Buffer = Buffer.alloc(64);
  #lastLength = -1;
  #passedBytes = 0;

  /**
   * @param directory the path to name in errors
   * @param runs in the order in which LevelDB searches them, which it assumes to be newest first
   * @param onParted called for each key whose newest version is not in the first run that has the
   *   key
   */
  constructor(
    directory: string,
    runs: readonly RecordCursor[],
    { gte, lt }: StoredRange,
    onParted?: (key: Buffer) => void,
  ) {
    this.#directory = directory;
    this.#lt = lt;
    this.#onParted = onParted;
    for (const run of runs) {
      let isThere = run.advance();
      for (; isThere && compareKey(run, gte, gte.length) < 0; isThere = run.advance()) run.check();
      if (!isThere) continue;
      run.check();
      this.#runs.push(run);
    }
    this.#choose();
  }

  /**
   * Moves to the next record, and returns the run that is positioned there until the next call.
   * Undefined at the end.
   * @throws BackendError "CORRUPT" if a run is out of order; errors of the runs
   */
  next(): RecordCursor | undefined {
    for (;;) {
      const found = this.nextOrPause();
      if (found !== "pause") return found;
    }
  }

  /**
   * Like `next`, but returns "pause" periodically while it skips deleted records, of which there
   * may be gigabytes.
   */
  nextOrPause(): RecordCursor | "pause" | undefined {
    for (;;) {
      if (this.#lastLength >= 0) this.#step();
      const run = this.#current;
      if (run === undefined) return undefined;
      if (compareKey(run, this.#lt, this.#lt.length) >= 0) {
        for (const left of this.#runs) left.check();
        return undefined;
      }
      const order = this.#lastLength < 0 ? 1 : compareKey(run, this.#lastKey, this.#lastLength);
      if (order < 0) throw this.#outOfOrder();
      // An older version comes after the newest one.
      if (order > 0) this.#remember(run);
      if (order > 0 && run.isPut) return run;
      run.check();
      this.#passedBytes += run.keyLength + (run.isPut ? run.valueEnd - run.valueStart : 0);
      if (this.#passedBytes < PASSED_BYTES_MAX) continue;
      this.#passedBytes = 0;
      return "pause";
    }
  }

  #step(): void {
    const run = this.#current;
    if (run === undefined) return;
    if (!run.advance()) {
      this.#runs.splice(this.#runs.indexOf(run), 1);
      this.#choose();
    } else if (this.#following !== undefined && compare(run, this.#following) >= 0) {
      run.check();
      this.#choose();
    }
  }

  /**
   * Among runs at the same key, picks the newest version. LevelDB assumes that it is in the upper
   * level, which is wrong if versions were split across tables (see `holdFiles`).
   */
  #choose(): void {
    let first: RecordCursor | undefined;
    let second: RecordCursor | undefined;
    for (const run of this.#runs) {
      if (first === undefined || compareVersion(run, first) < 0) {
        if (first !== undefined && this.#onParted && compare(run, first) === 0) {
          this.#onParted(Buffer.from(run.key.subarray(0, run.keyLength)));
        }
        second = first;
        first = run;
      } else if (second === undefined || compareVersion(run, second) < 0) second = run;
    }
    this.#current = first;
    this.#following = second;
  }

  #outOfOrder(): Error {
    return new BackendError(
      "CORRUPT",
      `${this.#directory}: records are out of the order of their keys`,
      { remedy: REPAIR_MEMBER },
    );
  }

  #remember({ key, keyLength }: RecordCursor): void {
    if (keyLength > this.#lastKey.length) this.#lastKey = Buffer.alloc(2 * keyLength);
    const last = this.#lastKey;
    for (let i = 0; i < keyLength; i++) last[i] = key[i]!;
    this.#lastLength = keyLength;
  }
}

function compare(left: RecordCursor, right: RecordCursor): number {
  return compareKey(left, right.key, right.keyLength);
}

/** Compares versions in LevelDB's order: by key, and then newest first. */
function compareVersion(left: RecordCursor, right: RecordCursor): number {
  const order = compare(left, right);
  if (order !== 0) return order;
  left.check();
  right.check();
  return right.sequence - left.sequence;
}
