import {
  type Bucket,
  batchBytes,
  type CommitInParts,
  type CompressedOp,
  type FastBatch,
  type FillingStore,
  type Op,
} from "@kvorum/backends";
import { CONSISTENT_INDEX_BYTES, isConsistentIndex, StoreDigest } from "@kvorum/backends/digest";
import { bytesToLatin1 } from "@kvorum/base";
import { IMPORT_COMMIT_BYTES, IMPORT_COMMIT_OPS } from "./limits.ts";

/** Bytes that an operation takes in a commit beside its key and value; see `commitInParts`. */
const OP_OVERHEAD_BYTES = 16;

/** A commit ends with the batch that reaches its limit, and a batch has about a mebibyte. */
const COMMIT_RESERVED_BYTES = IMPORT_COMMIT_BYTES + 1.25 * 1024 * 1024;

/**
 * Writes the records of a new store into its engine, and gives the store its digest. One commit is
 * in flight while the next is gathered, so memory holds two whatever the size of the store.
 *
 * The digest is made from what is sent to the engine, not from what it keeps. So the store's first
 * start finds what the engine has lost meanwhile.
 */
export class Importer {
  readonly #store: Omit<FillingStore, "close">;
  readonly #digest = new StoreDigest();
  /** By key. These wait for the last commit, since a restore overwrites some. */
  readonly #meta = new Map<string, Op & { readonly value: Uint8Array }>();
  /** The next commit: `#parts` if the engine copies records as they come, and `#ops` otherwise. */
  #parts: CommitInParts | undefined;
  #ops: CompressedOp[] = [];
  #gathered = { count: 0, bytes: 0 };
  #committing: Promise<void> = Promise.resolve();

  constructor(store: Omit<FillingStore, "close">) {
    this.#store = store;
  }

  /**
   * Takes the batch, which it may recycle, and resolves when there is room for more. A key may come
   * a second time only in bucket "meta".
   * @param compressed for each value, what `CompressedOp` takes
   * @throws BackendError of an earlier commit
   */
  async add(
    bucket: Bucket,
    batch: FastBatch,
    compressed?: readonly (Uint8Array | undefined)[],
  ): Promise<void> {
    if (bucket === "meta") return this.#holdMeta(batch);
    this.#digest.addBatch(bucket, batch);
    const { packed } = batch;
    const gathered = this.#gathered;
    const count = packed?.count ?? batch.keys.length;
    gathered.count += count;
    gathered.bytes += batchBytes(batch) + count * OP_OVERHEAD_BYTES;
    this.#parts ??= this.#store.commitInParts?.(COMMIT_RESERVED_BYTES);
    if (this.#parts === undefined) this.#ops.push(...opsOf(bucket, batch, compressed));
    else {
      if (packed !== undefined && compressed === undefined) this.#parts.addRecords(bucket, packed);
      else this.#parts.add(opsOf(bucket, batch, compressed));
      packed?.recycle?.();
    }
    if (gathered.count >= IMPORT_COMMIT_OPS || gathered.bytes >= IMPORT_COMMIT_BYTES) {
      await this.#commit();
    }
  }

  /** Commits the remaining records, then bucket "meta" with the digest, and waits for both. */
  async finish(): Promise<void> {
    if (this.#gathered.count > 0) await this.#commit();
    await this.#committing;
    const meta = [...this.#meta.values()];
    for (const { key, value } of meta) this.#digest.add("meta", key, value);
    const ops = meta.map((op) =>
      isConsistentIndex("meta", op.key) && op.value.length >= CONSISTENT_INDEX_BYTES
        ? { ...op, value: this.#digest.encode(op.value) }
        : op,
    );
    if (ops.length > 0) await this.#store.commit(ops);
  }

  #holdMeta({ keys, values }: FastBatch): void {
    for (const [i, key] of keys.entries()) {
      const op = { bucket: "meta", key: Buffer.from(key), value: Buffer.from(values[i]!) } as const;
      this.#meta.set(bytesToLatin1(key), op);
    }
  }

  /** Waits for the commit before, then starts the next. */
  async #commit(): Promise<void> {
    await this.#committing;
    this.#committing = this.#parts?.commit() ?? this.#store.commit(this.#ops);
    // The next commit or `finish` reports a failure; until then it must not end the process.
    this.#committing.catch(() => {});
    this.#parts = undefined;
    this.#ops = [];
    this.#gathered = { count: 0, bytes: 0 };
  }

  /** Resolves when no commit is in flight any more; never rejects. */
  async abandon(): Promise<void> {
    await Promise.allSettled([this.#committing]);
  }
}

function opsOf(
  bucket: Bucket,
  { keys, values }: FastBatch,
  compressed: readonly (Uint8Array | undefined)[] | undefined,
): CompressedOp[] {
  return keys.map((key, i) =>
    compressed
      ? { bucket, key, value: values[i]!, compressed: compressed[i] }
      : { bucket, key, value: values[i]! },
  );
}
