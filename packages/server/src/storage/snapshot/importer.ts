import type { Bucket, CompressedOp, FillingStore } from "@kvorum/backends";
import type { RecordBlock } from "@kvorum/backends/recordstream";
import { IMPORT_COMMIT_BYTES, IMPORT_COMMIT_OPS } from "./limits.js";

/**
 * Writes a snapshot's records into an engine in batches. One commit is in flight at a time, so
 * memory holds two commits whatever the size of the snapshot.
 */
export class Importer {
  readonly #backend: Pick<FillingStore, "commit">;
  readonly #onCommitted: (doneBytes: number) => void;
  #ops: CompressedOp[] = [];
  #opsBytes = 0;
  /** Callbacks that free the batches whose last record is in `#ops`. */
  #frees: (() => void)[] = [];
  #doneBytes = 0;
  #committing: Promise<void> = Promise.resolve();
  records = 0;

  constructor(backend: Pick<FillingStore, "commit">, onCommitted: (doneBytes: number) => void) {
    this.#backend = backend;
    this.#onCommitted = onCommitted;
  }

  /**
   * Resolves when there is room for more.
   * @param free called when the engine says that it has copied all of the batch, which it need not
   */
  async add(
    bucket: Bucket,
    { keys, values, compressed }: Pick<RecordBlock, "keys" | "values" | "compressed">,
    free?: () => void,
  ): Promise<void> {
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i]!;
      const value = values[i]!;
      this.#ops.push(
        compressed ? { bucket, key, value, compressed: compressed[i] } : { bucket, key, value },
      );
      this.#opsBytes += key.length + value.length + RECORD_OVERHEAD_BYTES;
      this.records++;
      if (this.#ops.length >= IMPORT_COMMIT_OPS || this.#opsBytes >= IMPORT_COMMIT_BYTES) {
        await this.#commit();
      }
    }
    if (free !== undefined) this.#frees.push(free);
  }

  /** Commits the rest; resolves when the last commit has. */
  async finish(): Promise<void> {
    if (this.#ops.length > 0) await this.#commit();
    await this.#committing;
  }

  /** Resolves when the engine has nothing under way any more; never rejects. */
  async abandon(): Promise<void> {
    this.#ops = [];
    await this.#committing.catch(() => {});
  }

  /** Waits for the commit before, then starts the next. */
  async #commit(): Promise<void> {
    const ops = this.#ops;
    const bytes = this.#opsBytes;
    const frees = this.#frees;
    this.#ops = [];
    this.#opsBytes = 0;
    this.#frees = [];
    const onCopied = (): void => {
      for (const free of frees) free();
    };
    await this.#committing;
    this.#committing = this.#backend.commit(ops, onCopied).then(() => {
      this.#doneBytes += bytes;
      this.#onCommitted(this.#doneBytes);
    });
    // A failure is met by the next `commit` or `finish`; until then it must not end the process.
    this.#committing.catch(() => {});
  }
}

/** Bytes that a record takes beside its key and value. */
const RECORD_OVERHEAD_BYTES = 16;
