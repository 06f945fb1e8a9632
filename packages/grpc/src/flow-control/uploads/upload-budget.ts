import type { Clock, Timer } from "@kvorum/base";
import { uploads } from "../../limits.ts";

/** A connection's queue of uploads, as `UploadBudget` sees it. */
export interface Uploader {
  /** Whether an upload waits only for the budget. */
  readonly isReady: boolean;
  /** Admits the first waiting upload, through `UploadBudget.enter`. */
  admitFirst(): void;
  /** An upload has stopped counting, before or after it arrived. */
  onLeft?(upload: Upload): void;
  /** An upload has been silent for `uploads.blockedSteps`. */
  onSilence?(): void;
}

/** A large request, whose handler takes it whole. */
export interface Upload {
  readonly owner: Uploader;
  readonly bytes: number;
  /** Steps without data. `UploadBudget` counts, the owner resets; undefined while no data is due. */
  silentSteps: number | undefined;
}

/**
 * The byte budget for all large requests that are arriving or await a response. Further requests
 * stay with their clients, and connections are admitted round-robin. Slow clients can't block
 * others: an upload counts only while it makes progress, and for at most `uploads.claimMs`. The
 * queue also advances every `uploads.stepMs`.
 */
export class UploadBudget {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  /** When each upload entered, oldest first. */
  readonly #inside = new Map<Upload, number>();
  /** In round-robin order. */
  readonly #ready = new Set<Uploader>();
  #bytes = 0;
  #hasMoved = false;
  /** Runs while uploads wait. */
  #timer: Timer | undefined;
  #waitingCount = 0;

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  get usedBytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  /** The number of waiting uploads on all connections. */
  get waitingCount(): number {
    return this.#waitingCount;
  }

  /** Counts the upload, even over budget. Its owner calls `leave` when the call is over. */
  enter(upload: Upload): void {
    this.#inside.set(upload, this.#clock.nowMs());
    this.#bytes += upload.bytes;
    this.#hasMoved = true;
  }

  /** Does nothing for an upload that no longer counts. */
  leave(upload: Upload): void {
    if (!this.#inside.delete(upload)) return;
    this.#bytes -= upload.bytes;
    upload.owner.onLeft?.(upload);
    this.update(upload.owner);
  }

  /** Stops counting uploads that were admitted `uploads.claimMs` ago or more. */
  expire(nowMs: number): void {
    for (const [upload, enteredMs] of this.#inside) {
      if (nowMs - enteredMs < uploads.claimMs) return;
      this.leave(upload);
    }
  }

  /** An upload has joined a queue (1) or left it (-1). */
  countWaiting(change: 1 | -1): void {
    this.#waitingCount += change;
    if (this.#waitingCount > 0) {
      this.#timer ??= this.#clock.every(uploads.stepMs, () => this.#step());
      return;
    }
    this.#timer?.clear();
    this.#timer = undefined;
  }

  /** Call when the uploader's `isReady` may have changed. Admits as many as the budget allows. */
  update(uploader: Uploader): void {
    if (uploader.isReady) this.#ready.add(uploader);
    else this.#ready.delete(uploader);
    while (this.#ready.size > 0 && !this.isFull) this.#admitNext();
  }

  #admitNext(): void {
    const uploader = this.#ready.values().next().value!;
    this.#ready.delete(uploader);
    uploader.admitFirst();
    if (uploader.isReady) this.#ready.add(uploader);
  }

  #step(): void {
    this.expire(this.#clock.nowMs());
    // Count steps, not time: while this process is paused, all clients seem silent.
    for (const upload of [...this.#inside.keys()]) {
      if (upload.silentSteps === undefined) continue;
      if (++upload.silentSteps > uploads.silentStepsMax) this.leave(upload);
      else if (upload.silentSteps === uploads.blockedSteps) upload.owner.onSilence?.();
    }
    if (!this.#hasMoved && this.#ready.size > 0) this.#admitNext();
    this.#hasMoved = false;
  }
}
