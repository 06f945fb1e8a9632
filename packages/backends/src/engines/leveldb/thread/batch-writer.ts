import { unpackOps } from "../../../shared/commit/packed-ops.ts";
import type { ValueEncoding } from "../../../shared/compression/value-encoding.ts";
import { prefixInto } from "../key-codec.ts";
import { LEVELDB_HUGE_BATCH_BYTES, LEVELDB_HUGE_BATCH_COMMITS } from "../limits.ts";
import type { LeveldbStore } from "../open-store.ts";

/**
 * The private methods of a chained batch. Unlike the public ones, they may be called again after a
 * write. That is undocumented. Source: binding.cc of the pinned classic-level.
 */
interface NativeBatch {
  _put(key: Buffer, value: Buffer): void;
  _del(key: Buffer): void;
  _clear(): void;
  _write(options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

/**
 * Writes all commits through one reused batch.
 *
 * Rejected: a batch per commit. classic-level frees a batch's bytes only when its handle is garbage
 * collected, and V8, which doesn't see those bytes, let 170 MB pile up.
 */
export class BatchWriter {
  readonly #store: LeveldbStore;
  readonly #values: ValueEncoding;
  #batch: NativeBatch | undefined;
  /** Commits until the batch is dropped; unlimited until it has held a huge commit. */
  #commitsLeft = Number.POSITIVE_INFINITY;

  constructor(store: LeveldbStore, values: ValueEncoding) {
    this.#values = values;
    this.#store = store;
  }

  /**
   * Resolves when the commit is synced. One at a time.
   * @param packed borrowed until the call returns its promise
   * @param alsoDeleted a stored key
   * @throws errors of LevelDB; the next call begins a new batch
   */
  async write(packed: Buffer, alsoDeleted: Buffer | undefined): Promise<void> {
    const batch = this.#batch ?? (this.#store.batch() as unknown as NativeBatch);
    this.#batch = undefined;
    unpackOps(packed, this.#values, {
      // A batch copies at once, so the key can be in a reused buffer.
      put: (bucketId, key, sealed) => batch._put(prefixInto(bucketId, key), sealed),
      delete: (bucketId, key) => batch._del(prefixInto(bucketId, key)),
    });
    if (alsoDeleted !== undefined) batch._del(alsoDeleted);
    await batch._write({ sync: true });
    batch._clear();
    // An empty batch keeps the memory of its largest commit, which further huge ones can use.
    if (packed.length > LEVELDB_HUGE_BATCH_BYTES) this.#commitsLeft = LEVELDB_HUGE_BATCH_COMMITS;
    if (this.#commitsLeft-- > 0) {
      this.#batch = batch;
      return;
    }
    this.#commitsLeft = Number.POSITIVE_INFINITY;
    await batch.close();
  }
}
