import type { BoundedBucket } from "@kvorum/backends/boltfile";
import { type BufferedBackend, TOMBSTONE_KEY_BYTES } from "@kvorum/mvcc";
import type { Logger } from "../../shared/observe/logger.ts";

/**
 * An upper bound on the size of a view's bucket "key", from the store's count of its records. It
 * fixes the length of a db file in advance, so the file can be sent while it is being built.
 */
export class RecordBound {
  readonly #logger: Logger;
  /** Until a snapshot is found not to agree with the count. */
  #isTrusted = true;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Call it before the view is taken, and what it returns after that. */
  around(sizes: BufferedBackend["sizes"]): () => BoundedBucket | undefined {
    const removed = sizes.removed();
    return () => {
      if (!this.#isTrusted) return undefined;
      return {
        bucket: "key",
        keyBytesMax: TOMBSTONE_KEY_BYTES,
        classes: [{ atMostBytes: Number.POSITIVE_INFINITY, ...sizes.heldSince(removed) }],
        onExceeded: () => this.#distrust(),
      };
    };
  }

  #distrust(): void {
    this.#isTrusted = false;
    this.#logger.warn("a snapshot was longer than counted; later ones are made in a file first");
  }
}
