import { closeSync, openSync } from "node:fs";
import { BackendError, BUCKETS, type Bucket } from "../../../port/port.ts";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import type { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { type Environment, entriesOf, openUnsyncedEnvironment, statOf } from "../environment.ts";
import { leavesBytes, TreeScan } from "../format/tree-scan.ts";
import { readTables } from "../format/verify.ts";
import { LMDB_COPY_PER_COMMITTED_BYTE, LMDB_COPY_STEP_BYTES } from "../limits.ts";
import { SparseTail } from "../recovery/sparse-tail.ts";

export interface StoreCopyOptions {
  readonly stepBytes?: number;
  readonly readAhead?: ReadAhead | undefined;
}

/**
 * The copy that a defragmentation makes. It is built in the commit thread, which sees all changes
 * in order. It grows in steps between commits, in bucket and key order:
 *
 *     |------ copied ------| position |------ still to be copied ------|
 *
 * A commit's changes before the position are noted, and copied by the next step. Changes after the
 * position are picked up when the copy gets there. So after each step the copied part matches the
 * store, no view of the store is held meanwhile, and few changes are noted at any time. No other
 * thread commits, so the file doesn't change during a step.
 *
 * Nothing is synced here: the file is useless until its owner has synced it.
 */
export class StoreCopy {
  readonly #source: Environment;
  readonly #descriptor: number;
  readonly #copy: Environment;
  readonly #tail: SparseTail;
  readonly #stepBytes: number;
  readonly #readAhead: ReadAhead | undefined;
  readonly #changed = new ChangedKeys();
  #bucketIndex = 0;
  #lastKey: Buffer | undefined;
  /** Bytes of the commits since the last step. */
  #committedBytes = 0;
  #copiedBytes = 0;
  #pagesBytes = 0;

  /** @param source the store that this thread writes; stays open as long as the copy */
  constructor(source: Environment, path: string, options: StoreCopyOptions = {}) {
    this.#source = source;
    this.#tail = new SparseTail(path);
    this.#stepBytes = options.stepBytes ?? LMDB_COPY_STEP_BYTES;
    this.#readAhead = options.readAhead;
    this.#descriptor = openSync(source.file, "r");
    try {
      this.#copy = openUnsyncedEnvironment(path);
    } catch (error) {
      closeSync(this.#descriptor);
      throw error;
    }
  }

  /** Bytes of all records copied so far. */
  get copiedBytes(): number {
    return this.#copiedBytes;
  }

  /** Bytes of the pages that hold them. */
  get pagesBytes(): number {
    return this.#pagesBytes;
  }

  /** To be told each key, as it is stored, that a commit changes. */
  note(bucket: Bucket, key: Buffer): void {
    if (this.#isCopied(bucket, key)) this.#changed.add(bucket, key);
  }

  /**
   * To be told the size of each commit: the next step copies more than that, to outrun the writes.
   */
  noteCommit(bytes: number): void {
    this.#committedBytes += bytes;
  }

  /** Brings over what has changed and copies on; true when the copy holds what the store holds. */
  step(stepBytes = this.#stepBytes): boolean {
    const owedBytes = LMDB_COPY_PER_COMMITTED_BYTE * this.#committedBytes;
    const enough = this.#copiedBytes + owedBytes + stepBytes;
    this.#committedBytes = 0;
    this.#tail.keepBehind(this.#pagesBytes);
    let isComplete = false;
    this.#copy.root.transactionSync(() => {
      this.#bringOver();
      isComplete = this.#copyUntil(enough);
    });
    this.#pagesBytes = statOf(this.#copy).sizeBytes;
    return isComplete;
  }

  /** The last step; no commit may follow. Afterwards the copy is the store, but for its sync. */
  finish(): void {
    while (!this.step());
    for (const bucket of BUCKETS) {
      const copied = entriesOf(this.#copy, bucket);
      const stored = entriesOf(this.#source, bucket);
      if (copied === stored) continue;
      const text = `the copy of "${bucket}" has ${copied} records of ${stored}`;
      throw new BackendError("IO", `${this.#copy.file}: ${text}`);
    }
  }

  close(): void {
    closeSync(this.#descriptor);
    void this.#copy.root.close();
  }

  #isCopied(bucket: Bucket, key: Buffer): boolean {
    const index = ORDER.indexOf(bucket);
    if (index !== this.#bucketIndex) return index < this.#bucketIndex;
    return this.#lastKey !== undefined && key.compare(this.#lastKey) <= 0;
  }

  #bringOver(): void {
    const { root, tables } = this.#source;
    root.resetReadTxn();
    for (const { bucket, key } of this.#changed.take()) {
      const stored = tables[bucket].getBinary(key);
      if (stored === undefined) void this.#copy.tables[bucket].remove(key);
      else void this.#copy.tables[bucket].put(key, stored);
    }
    // What was read must not pin pages.
    root.resetReadTxn();
  }

  #copyUntil(enough: number): boolean {
    const { meta, tables } = readTables(this.#source.file, this.#descriptor);
    const { pageBytes, transaction } = meta;
    for (;;) {
      const bucket = ORDER[this.#bucketIndex]!;
      const tree = tables.find(({ name }) => name === bucket)?.tree;
      if (tree === undefined) throw corruptPage(this.#source.file, 0, `no table "${bucket}"`);
      const options = {
        path: this.#source.file,
        descriptor: this.#descriptor,
        pageBytes,
        transaction,
        readAhead: this.#readAhead,
      };
      const appender = new Appender(this.#copy, bucket, {
        windowBytes: leavesBytes(pageBytes),
        wantedBytes: enough - this.#copiedBytes,
      });
      const range = { start: above(this.#lastKey), end: undefined };
      let isWhole = true;
      for (const _ of new TreeScan(options, tree, range, appender).run()) {
        if (!appender.isFull) continue;
        isWhole = false;
        break;
      }
      this.#copiedBytes += appender.bytes;
      this.#lastKey = appender.lastKey ?? this.#lastKey;
      if (!isWhole) return false;
      if (this.#bucketIndex === ORDER.length - 1) return true;
      this.#bucketIndex++;
      this.#lastKey = undefined;
    }
  }
}

/** The bucket of revisions, which grows at its end, comes last, so that what is new is behind. */
const ORDER: readonly Bucket[] = [...BUCKETS.filter((bucket) => bucket !== "key"), "key"];

/** Writes records behind all that a table has, with the bytes as they are stored. */
class Appender {
  readonly window: Buffer;
  readonly #table: Environment["tables"][Bucket];
  readonly #wantedBytes: number;
  #last: Buffer | undefined;
  bytes = 0;

  constructor(
    { tables }: Environment,
    bucket: Bucket,
    { windowBytes, wantedBytes }: { readonly windowBytes: number; readonly wantedBytes: number },
  ) {
    this.window = Buffer.allocUnsafeSlow(windowBytes);
    this.#table = tables[bucket];
    this.#wantedBytes = wantedBytes;
  }

  get isFull(): boolean {
    return this.bytes >= this.#wantedBytes;
  }

  /** A copy. */
  get lastKey(): Buffer | undefined {
    return this.#last && Buffer.from(this.#last);
  }

  inline(bytes: Buffer, keyStart: number, valueStart: number, valueEnd: number): void {
    this.#append(bytes.subarray(keyStart, valueStart), bytes.subarray(valueStart, valueEnd));
  }

  large(key: Buffer, value: Buffer): void {
    this.#append(key, value);
  }

  #append(key: Buffer, value: Buffer): void {
    this.#table.putSync(key, value, APPEND);
    this.#last = key;
    this.bytes += key.length + value.length;
  }
}

/** Fills pages to the brim. */
const APPEND = { append: true };

/** The least key that is greater. */
function above(key: Buffer | undefined): Buffer | undefined {
  return key && Buffer.concat([key, Buffer.alloc(1)]);
}

/** A set of keys in their stored encoding. */
class ChangedKeys {
  readonly #keys = new Map<string, { readonly bucket: Bucket; readonly key: Buffer }>();

  /** Copies the key. */
  add(bucket: Bucket, key: Buffer): void {
    const id = `${bucket}:${key.latin1Slice(0, key.length)}`;
    if (!this.#keys.has(id)) this.#keys.set(id, { bucket, key: Buffer.from(key) });
  }

  /** Hands over the keys and begins anew. */
  take(): readonly { readonly bucket: Bucket; readonly key: Buffer }[] {
    const keys = [...this.#keys.values()];
    this.#keys.clear();
    return keys;
  }
}
