import type { historypb } from "@kvorum/api";
import type { Clock, LogIndex, MainRevision } from "@kvorum/base";
import { RecordSum } from "@kvorum/mvcc";
import type { Entry } from "@kvorum/raft";
import type { Position } from "../stores/position.ts";
import { type Epoch, type History, HistoryBuilder, type Origin } from "./history.ts";
import { type EpochStore, keepEpoch } from "./older-epochs.ts";

/** With this many samples, two members can compare sums while up to about 2^22 entries apart. */
const SAMPLES = 24;

/**
 * Tracks the history of a member's store as entries are applied. That includes the sum: a checksum
 * of the records written in the current term, which members compare to detect divergence.
 *
 * It keeps samples of the sum at recent indexes. Sample k is taken at the latest index that ends in
 * exactly k zero bits. So two members that are n entries apart share a sample that is at most 4n
 * entries old, and neither has to ask for a particular index.
 *
 * A member that has not applied the term from its beginning, as after an upgrade or an adoption,
 * borrows a peer's sum and continues it. A borrowed sum is neither stored nor announced: it would
 * count as a second vote for the lender's data.
 */
export class AppliedHistory {
  /** The store adds each record that it writes to this sum. It restarts at 0 with each term. */
  readonly sum = new RecordSum();
  readonly #clock: Clock;
  #builder: HistoryBuilder;
  /** Index 0 marks an unused sample. */
  readonly #samples = Array.from({ length: SAMPLES }, () => ({
    index: 0,
    mark: this.sum.createMark(),
    isOwn: true,
  }));
  /** A peer's sum after an entry. `sum` continues it once it `isReached`, until the term ends. */
  #borrowed: (Position & { readonly sum: number; isReached: boolean }) | undefined;
  #hasNews = false;

  constructor(clock: Clock, known: History) {
    this.#clock = clock;
    this.#builder = new HistoryBuilder(known);
    this.sum.restart(this.#builder.open?.sum ?? 0);
  }

  get index(): LogIndex {
    return this.#builder.index;
  }

  /** The term of the last applied entry. */
  get term(): number {
    return this.#builder.open?.term ?? 0;
  }

  /**
   * Returns a copy of the history. Don't call it while an entry is being applied.
   * @param committed as for `HistoryBuilder.build`
   */
  build(committed?: LogIndex): History {
    this.#takeSample();
    this.#updateEpoch();
    return this.#builder.build(committed);
  }

  /** The sums at the ends of the epochs, and after some recent entries. */
  samples({ withBorrowed = false } = {}): historypb.Sample[] {
    const ends = this.build().epochs.flatMap(({ last: index, sum }) =>
      sum === undefined ? [] : [{ index, sum }],
    );
    const used = this.#samples.filter(({ index, isOwn }) => index > 0 && (isOwn || withBorrowed));
    return [...ends, ...used.map(({ index, mark }) => ({ index, sum: this.sum.valueAt(mark) }))];
  }

  /** Borrows the sum at the end of a peer's history, if this member has none and has not passed it. */
  borrowSum(theirs: History): void {
    const { term = 0, last: index = 0, sum } = theirs.epochs.at(-1) ?? {};
    if (sum === undefined || term !== this.term || index < this.index) return;
    if (this.#builder.open?.sum !== undefined || this.#borrowed?.term === term) return;
    this.#borrowed = { term, index, sum, isReached: false };
  }

  /**
   * Call it just before an entry is applied.
   * @param revision the store's revision before the entry
   * @param store keeps the epoch that the history drops for a new one
   */
  applying(entry: Entry, revision: MainRevision, store?: EpochStore): void {
    this.#takeSample();
    if (entry.term !== this.term) {
      this.#updateEpoch();
      this.#builder.onDropped = store && ((first, dropped) => keepEpoch(store, first, dropped));
    }
    if (!this.#builder.append(entry)) return;
    this.#hasNews = true;
    const open = this.#builder.open!;
    if (open.first !== entry.index || !open.isWhole) return;
    this.sum.restart(0);
    Object.assign(open, { sum: 0, revision, beganMs: Math.floor(this.#clock.wallMs()) });
  }

  /**
   * Call it when a leader's snapshot replaces the store.
   * @param theirs the history in the snapshot; undefined for etcd's, which has none
   */
  replace(position: Position, theirs: History | undefined): void {
    const { origin } = this.#builder;
    if (theirs !== undefined) this.#builder = new HistoryBuilder(theirs);
    else this.#builder.forgetSums();
    // It would write to the store that was replaced.
    this.#builder.onDropped = undefined;
    this.#builder.moveTo(position);
    this.#builder.origin ??= origin;
    this.sum.restart(this.#builder.open?.sum ?? 0);
    for (const sample of this.#samples) sample.index = 0;
    this.#borrowed = undefined;
    this.#hasNews = true;
  }

  /** Sets the origin, unless it is already known. */
  learnOrigin(origin: Origin | undefined): void {
    if (origin === undefined || this.#builder.origin !== undefined) return;
    this.#builder.origin = origin;
    this.#hasNews = true;
  }

  /**
   * Whether the history has gained an epoch, a first proposal or its origin since the last call.
   */
  takeNews(): boolean {
    const hasNews = this.#hasNews;
    this.#hasNews = false;
    return hasNews;
  }

  /** Marks the sum after the last applied entry. */
  #takeSample(): void {
    const { open } = this.#builder;
    if (open === undefined) return;
    const isOwn = open.sum !== undefined;
    if (!isOwn && !this.#continueBorrowed(open)) return;
    const bits = open.last | (1 << (SAMPLES - 1));
    const sample = this.#samples[31 - Math.clz32(bits & -bits)]!;
    sample.index = open.last;
    this.sum.setMark(sample.mark);
    sample.isOwn = isOwn;
  }

  /** @returns whether `sum` now continues a peer's */
  #continueBorrowed({ term, last }: Epoch): boolean {
    const borrowed = this.#borrowed;
    if (borrowed?.term !== term) return false;
    if (!borrowed.isReached && borrowed.index === last) {
      borrowed.isReached = true;
      this.sum.restart(borrowed.sum);
    }
    return borrowed.isReached;
  }

  /** The open epoch's sum is computed only when it is read, or when the epoch ends. */
  #updateEpoch(): void {
    const { open } = this.#builder;
    if (open?.sum !== undefined) open.sum = this.sum.value;
  }
}
