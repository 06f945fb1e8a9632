import type { Clock } from "@kvorum/base";
import type { DeadRevisions } from "./dead-revisions.js";
import { limits } from "./limits.js";

/** A pin of a reader that goes at its client's pace. */
export interface LentPin {
  /** Taken back, or released: the revision may be gone, and the store closed. */
  readonly isLost: boolean;
  /** May be called again. */
  release(): void;
}

/**
 * Revisions that are being read over several turns. A compaction asks which ones are held before it
 * forgets anything, so that a long range or hash finds its revision whole to the end.
 */
export class Pins {
  /** Readers that may outlast their pins. Each reads, in steps, what it needs of the dead records. */
  readonly savers = new Set<(dead: DeadRevisions) => Generator<void, void, void>>();
  readonly #held = new Map<number, number>();
  readonly #waiters: { readonly below: number; readonly resolve: () => void }[] = [];
  readonly #lent = new Map<LentPin, number>();
  readonly #clock: Clock;
  #isClosing = false;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The store closes, or has. */
  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Nothing of the store may be read any more. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @returns releases the pin; call it exactly once */
  hold(revision: number): () => void {
    this.#held.set(revision, (this.#held.get(revision) ?? 0) + 1);
    return () => this.#release(revision);
  }

  /** As `hold`, but it is taken back once somebody has waited `limits.lentPinMs` for it. */
  lend(revision: number): LentPin {
    const release = this.hold(revision);
    const pin = {
      isLost: false,
      release: () => {
        pin.isLost = true;
        if (this.#lent.delete(pin)) release();
      },
    };
    this.#lent.set(pin, revision);
    return pin;
  }

  /** Resolves once no pin below `revision` is held. New reads of these are refused. */
  released(revision: number): Promise<void> {
    if (!this.#isHeldBelow(revision)) return Promise.resolve();
    const patience = this.#clock.every(limits.lentPinMs, () => {
      for (const [pin, lent] of this.#lent) if (lent < revision) pin.release();
    });
    return new Promise<void>((resolve) => {
      this.#waiters.push({ below: revision, resolve });
    }).finally(() => patience.clear());
  }

  /** Before a compaction deletes these records. */
  *save(dead: DeadRevisions): Generator<void, void, void> {
    for (const saver of [...this.savers]) if (this.savers.has(saver)) yield* saver(dead);
  }

  /** Tells long readers to end. */
  beginClosing(): void {
    this.#isClosing = true;
  }

  /** Resolves once no pin is held. */
  async close(): Promise<void> {
    this.beginClosing();
    await this.released(Number.POSITIVE_INFINITY);
    this.#isClosed = true;
  }

  #release(revision: number): void {
    const left = this.#held.get(revision)! - 1;
    if (left > 0) this.#held.set(revision, left);
    else this.#held.delete(revision);
    for (let i = this.#waiters.length - 1; i >= 0; i--) {
      const waiter = this.#waiters[i]!;
      if (this.#isHeldBelow(waiter.below)) continue;
      this.#waiters.splice(i, 1);
      waiter.resolve();
    }
  }

  #isHeldBelow(revision: number): boolean {
    for (const held of this.#held.keys()) if (held < revision) return true;
    return false;
  }
}
