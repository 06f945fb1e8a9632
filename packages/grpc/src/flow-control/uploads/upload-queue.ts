import { initialWindowBytesOf, uploads } from "../../limits.ts";
import type { ServerContext } from "../../server-context.ts";
import type { Upload, Uploader } from "./upload-budget.ts";
import type { WindowGrantee } from "./window-grants.ts";

type LineContext = Pick<ServerContext, "clock" | "limits" | "uploadBudget" | "windowGrants">;

/**
 * The large requests of one connection, in the order in which they began.
 *
 *     prefix read --> waiting --admitted--> arriving --END_STREAM--> with its handler --> closed
 *                     holds a first window  `------------ counts in the `UploadBudget` ------------'
 *
 * Backpressure uses only their stream windows, so small requests pass. Only a fraction of the
 * budget may be arriving at once, so that a client on a slow link leaves the rest to others.
 */
export class UploadQueue implements Uploader, WindowGrantee {
  readonly #context: LineContext;
  readonly #announce: (windowBytes: number) => void;
  /** Each with its `onAdmitted`; bounded by `heldReceiveBytesMax`. */
  readonly #waiting = new Map<Upload, () => void>();
  readonly #arriving = new Set<Upload>();
  #arrivingBytes = 0;
  /** Set when the queue gets long, until it is empty. */
  #isNarrow = false;
  #congestedMs = Number.NEGATIVE_INFINITY;

  /** @param announce tells the client the window that its streams begin with */
  constructor(context: LineContext, announce: (windowBytes: number) => void) {
    this.#context = context;
    this.#announce = announce;
  }

  get isReady(): boolean {
    return this.#waiting.size > 0 && !this.#isBusy;
  }

  /** @param onAdmitted opens the stream's window, now or later */
  begin(bytes: number, onAdmitted: () => void): Upload {
    const { uploadBudget, windowGrants, clock } = this.#context;
    const upload = { owner: this, bytes, silentSteps: 0 };
    const nowMs = clock.nowMs();
    uploadBudget.expire(nowMs);
    if (this.#isBusy || uploadBudget.isFull) {
      this.#congestedMs = nowMs;
      windowGrants.withdraw(this);
      this.#waiting.set(upload, onAdmitted);
      uploadBudget.countWaiting(1);
      uploadBudget.update(this);
      this.#narrowIfLong();
    } else {
      if (nowMs - this.#congestedMs >= uploads.calmMs) windowGrants.ask(this, nowMs);
      this.#admit(upload, onAdmitted);
    }
    return upload;
  }

  /** The request is complete. With a full initial window, that may happen before admission. */
  onArrived(upload: Upload): void {
    upload.silentSteps = undefined;
    if (this.#stopWaiting(upload)) this.#context.uploadBudget.enter(upload);
    else this.#stopArriving(upload);
    this.#context.uploadBudget.update(this);
  }

  /** The request's stream is closed. */
  onClosed(upload: Upload): void {
    if (this.#stopWaiting(upload)) this.#context.uploadBudget.update(this);
    else this.#context.uploadBudget.leave(upload);
  }

  /** The connection is closed. */
  close(): void {
    this.#context.windowGrants.forget(this);
  }

  // Called by `UploadBudget` and `WindowGrants`.

  admitFirst(): void {
    const [upload, onAdmitted] = this.#waiting.entries().next().value!;
    this.#stopWaiting(upload);
    this.#admit(upload, onAdmitted);
  }

  onLeft(upload: Upload): void {
    this.#stopArriving(upload);
  }

  /**
   * The admitted uploads may be stuck behind one that waits: HAProxy 2.6 reads no more of a client
   * while it can't pass on one of its streams.
   */
  onSilence(): void {
    for (const { silentSteps = 0 } of this.#arriving)
      if (silentSteps < uploads.blockedSteps) return;
    this.#arriving.clear();
    this.#arrivingBytes = 0;
    this.#context.uploadBudget.update(this);
  }

  announceWindowGrant(isGiven: boolean): void {
    const { limits } = this.#context;
    this.#announce(isGiven ? limits.streamWindowBytes : initialWindowBytesOf(limits));
  }

  get #isBusy(): boolean {
    return this.#arrivingBytes >= this.#context.limits.uploadsBytesMax * uploads.connectionFraction;
  }

  /** Thousands of initial windows would use the memory that the budget is meant to save. */
  #narrowIfLong(): void {
    if (this.#isNarrow || this.#waiting.size < uploads.longQueueUploads) return;
    const { uploadBudget, limits } = this.#context;
    const heldBytes = uploadBudget.waitingCount * initialWindowBytesOf(limits);
    if (heldBytes < limits.uploadsBytesMax * uploads.longQueuesFraction) return;
    this.#isNarrow = true;
    this.#announce(uploads.narrowWindowBytes);
  }

  #admit(upload: Upload, onAdmitted: () => void): void {
    this.#arriving.add(upload);
    this.#arrivingBytes += upload.bytes;
    this.#context.uploadBudget.enter(upload);
    onAdmitted();
  }

  #stopWaiting(upload: Upload): boolean {
    if (!this.#waiting.delete(upload)) return false;
    this.#context.uploadBudget.countWaiting(-1);
    if (this.#isNarrow && this.#waiting.size === 0) {
      this.#isNarrow = false;
      this.#announce(initialWindowBytesOf(this.#context.limits));
    }
    return true;
  }

  #stopArriving(upload: Upload): void {
    if (this.#arriving.delete(upload)) this.#arrivingBytes -= upload.bytes;
  }
}
