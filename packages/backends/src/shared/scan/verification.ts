import { BackendError, type Bucket } from "../../port/port.ts";
import { receivedError } from "../errors/sent-error.ts";
import type { EngineThread } from "../thread/engine-thread.ts";
import type { VerifyMessage } from "./serve-verification.ts";

export interface VerificationOptions {
  /** Buckets that are not yet verified. */
  readonly left: readonly string[];
  /** Checks one of them in this thread. Throws BackendError "CORRUPT". */
  readonly check: (bucket: Bucket) => void;
  readonly onCorruption: (error: BackendError) => void;
}

/**
 * Verifies a store's large buckets in its second thread after the store is open, so that startup
 * doesn't wait. An engine without checks of its own is not trusted on an unverified bucket, whether
 * it finds a record there or not:
 *
 *     get    checks the pages on its way; if it finds nothing, the whole bucket, in this thread
 *     scan   of a whole bucket checks each record, and ends when the bucket is verified
 *            from a key on, as a start does, first verifies that part
 *            up to a key begins when the bucket is verified: its reader may leave early
 *
 *     pending --each bucket--> some verified --last one--> done
 *        \-------------------------\------------------> corrupt: the store has failed
 */
export class Verification {
  readonly #options: VerificationOptions;
  readonly #left: Set<string>;
  #waiting: (() => void)[] = [];
  #done: boolean;
  #error: BackendError | undefined;

  constructor(options: VerificationOptions) {
    this.#options = options;
    this.#left = new Set(options.left);
    this.#done = this.#left.size === 0;
  }

  /** All buckets are verified. */
  get done(): boolean {
    return this.#done;
  }

  /** Takes the results from the thread that verifies. If it ends too early, so does this. */
  follow(thread: EngineThread): void {
    thread.listen({
      onMessage: (other) => {
        const message = other as VerifyMessage;
        if (message.kind === "corrupt") this.fail(receivedError(message.error));
        else if (message.kind === "verified") this.#markVerified(message.bucket);
      },
      onExit: (error) => this.fail(error),
    });
  }

  /** Ends the verification with an error: corruption, or the end of the thread or the store. */
  fail(error: BackendError): void {
    if (this.#done || this.#error !== undefined) return;
    this.#error = error;
    this.#options.onCorruption(error);
    this.#wake();
  }

  /**
   * Verifies a bucket now, unless that is done. Blocks: up to a second or two per million records.
   * @throws BackendError "CORRUPT"
   */
  ensure(bucket: Bucket): void {
    if (this.#error !== undefined) throw this.#error;
    if (!this.#left.has(bucket)) return;
    try {
      this.#options.check(bucket);
    } catch (error) {
      if (error instanceof BackendError) this.fail(error);
      throw error;
    }
    this.#markVerified(bucket);
  }

  /**
   * Resolves when a bucket is verified; all buckets, if none is given.
   * @throws BackendError "CORRUPT"
   */
  async verified(bucket?: Bucket): Promise<void> {
    for (;;) {
      if (this.#error !== undefined) throw this.#error;
      if (this.#done || (bucket !== undefined && !this.#left.has(bucket))) return;
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve);
      });
    }
  }

  #markVerified(bucket: string): void {
    this.#left.delete(bucket);
    this.#done = this.#left.size === 0;
    this.#wake();
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }
}
