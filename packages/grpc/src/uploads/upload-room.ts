import type { Clock, Timer } from "@kvorum/base";
import { uploads } from "../limits.js";

/** A connection's line of uploads, as the room sees it. */
export interface Uploader {
  /** Whether an upload waits for nothing but the room. */
  readonly isReady: boolean;
  /** Lets the first one in, by `UploadRoom.enter`. */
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
  /** Counted by the room, and reset by the owner when bytes come; undefined while none are due. */
  silentSteps: number | undefined;
}

/**
 * Bounds the bytes of the large requests that all clients are sending, or that await their answers.
 * Further ones stay with their clients, and connections take turns. Slow clients can't stop the
 * others: an upload counts only while it makes progress and for `uploads.claimMs` at most, and the
 * line moves every `uploads.stepMs`.
 */
export class UploadRoom {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  /** When each upload entered, oldest first. */
  readonly #inside = new Map<Upload, number>();
  /** In the order of their turns. */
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

  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  /** The uploads in all lines. */
  get waitingCount(): number {
    return this.#waitingCount;
  }

  /** Counts the upload, even in a full room. Its owner calls `leave` when the call is over. */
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

  /** Stops counting the uploads that have had their time. */
  expire(nowMs: number): void {
    for (const [upload, enteredMs] of this.#inside) {
      if (nowMs - enteredMs < uploads.claimMs) return;
      this.leave(upload);
    }
  }

  /** An upload has joined a line (1), or left it (-1). */
  countWaiting(change: 1 | -1): void {
    this.#waitingCount += change;
    if (this.#waitingCount > 0) {
      this.#timer ??= this.#clock.every(uploads.stepMs, () => this.#step());
      return;
    }
    this.#timer?.clear();
    this.#timer = undefined;
  }

  /** The uploader's `isReady` may have changed. Admits all that there is room for. */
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
    // Steps and not time: while this process stands still, all clients seem silent.
    for (const upload of [...this.#inside.keys()]) {
      if (upload.silentSteps === undefined) continue;
      if (++upload.silentSteps > uploads.silentStepsMax) this.leave(upload);
      else if (upload.silentSteps === uploads.blockedSteps) upload.owner.onSilence?.();
    }
    if (!this.#hasMoved && this.#ready.size > 0) this.#admitNext();
    this.#hasMoved = false;
  }
}
