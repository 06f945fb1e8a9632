import type { Clock } from "@kvorum/base";
import type { RevisionSet } from "./compaction/revision-set.ts";
import { limits } from "./limits.ts";

/** A revocable pin, for a reader whose speed depends on its client. */
export interface RevocablePin {
  /** The pin was revoked or released: the revision may be compacted, or the store closed. */
  readonly isLost: boolean;
  /** Idempotent. */
  release(): void;
}

/** The records that were saved from one compaction. Readers of the same record share it. */
export interface SavedRecords {
  /** By "main.sub". */
  readonly records: Map<string, Uint8Array>;
  /** The bytes beyond the readers' own budgets. */
  bytes: number;
}

type Saver = (dead: RevisionSet, saved: SavedRecords) => Generator<void, void, void>;

/**
 * Tracks revisions that are being read over several turns. A compaction waits for their pins before
 * it drops anything, so a long range or hash sees its whole revision to the end.
 */
export class Pins {
  /** Readers that may outlast their pins. Each saves, in steps, the dead records it still needs. */
  readonly savers = new Set<Saver>();
  readonly #held = new Map<number, number>();
  readonly #waiters: { readonly below: number; readonly resolve: () => void }[] = [];
  readonly #revocable = new Map<RevocablePin, number>();
  readonly #clock: Clock;
  #isClosing = false;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The store is closing or closed. */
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

  /** Like `hold`, but the pin is revoked once somebody has waited `limits.revocablePinMs` for it. */
  lend(revision: number): RevocablePin {
    const release = this.hold(revision);
    const pin = {
      isLost: false,
      release: () => {
        pin.isLost = true;
        if (this.#revocable.delete(pin)) release();
      },
    };
    this.#revocable.set(pin, revision);
    return pin;
  }

  /** Resolves once no pin below `revision` is held. New reads of these are refused. */
  released(revision: number): Promise<void> {
    if (!this.#isHeldBelow(revision)) return Promise.resolve();
    const revokeTimer = this.#clock.every(limits.revocablePinMs, () => {
      for (const [pin, lent] of this.#revocable) if (lent < revision) pin.release();
    });
    return new Promise<void>((resolve) => {
      this.#waiters.push({ below: revision, resolve });
    }).finally(() => revokeTimer.clear());
  }

  /** Lets the savers read these records before a compaction deletes them. */
  *save(dead: RevisionSet): Generator<void, void, void> {
    const saved: SavedRecords = { records: new Map(), bytes: 0 };
    for (const saver of [...this.savers]) if (this.savers.has(saver)) yield* saver(dead, saved);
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
