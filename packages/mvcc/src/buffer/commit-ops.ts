import type { Bucket, Op } from "@kvorum/backends";
import { encodeRevisionKey, writeRevisionKey } from "../record/revision-key.ts";

/** A put or deletion of a record. The object is reused across commits. */
interface RecordOp {
  readonly bucket: Bucket;
  readonly key: Buffer;
  value: Uint8Array | undefined;
}

/**
 * The list of a commit's operations, reused from one commit to the next. A commit holds thousands
 * of operations until the engine has written it, long enough for the garbage collector to promote
 * them to where collection is expensive. So most of the objects and keys are reused. The engine
 * port allows this: an engine only borrows them until the commit settles.
 */
export class CommitOps {
  readonly #records: RecordOp[] = [];
  readonly #recordsMax: number;
  #used = 0;
  #ops: Op[] = [];

  /** @param recordsMax how many objects are pooled; a larger commit allocates the remainder */
  constructor(recordsMax: number) {
    this.#recordsMax = recordsMax;
  }

  /** Those added since the last `clear`, in order. */
  get list(): readonly Op[] {
    return this.#ops;
  }

  /**
   * A put of bucket "key", positional as `RecordStore.putRecord`; `value` is borrowed likewise.
   * Undefined deletes.
   */
  addRecord(main: number, sub: number, value: Uint8Array | undefined, isTombstone: boolean): void {
    if (isTombstone || this.#used === this.#recordsMax) {
      this.#ops.push({ bucket: "key", key: encodeRevisionKey(main, sub, isTombstone), value });
      return;
    }
    let op = this.#records[this.#used];
    if (op === undefined) {
      op = { bucket: "key", key: encodeRevisionKey(main, sub), value };
      this.#records.push(op);
    } else {
      writeRevisionKey(op.key, main, sub);
      op.value = value;
    }
    this.#used++;
    this.#ops.push(op);
  }

  /** Its bytes are borrowed until `clear`. */
  add(op: Op): void {
    this.#ops.push(op);
  }

  /** Call it once the engine has copied the list, or the commit has settled. */
  clear(): void {
    for (let i = 0; i < this.#used; i++) this.#records[i]!.value = undefined;
    this.#used = 0;
    this.#ops = [];
  }
}
