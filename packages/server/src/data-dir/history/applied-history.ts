import type { historypb } from "@kvorum/api";
import type { Clock, LogIndex, MainRevision } from "@kvorum/base";
import { RecordSum } from "@kvorum/mvcc";
import type { Entry } from "@kvorum/raft";
import type { Position } from "../position.js";
import { type History, HistoryBuilder, type Origin } from "./history.js";

/** With this many samples, two members can compare sums while up to about 2^22 entries apart. */
const SAMPLES = 24;

/**
 * Tracks the history of a member's store as entries are applied. That includes the sum: a checksum
 * of the records written in the current term, which members compare to detect divergence.
 *
 * It keeps samples of the sum at recent indexes. Sample k is taken at the latest index that ends in
 * exactly k zero bits. So two members that are n entries apart share a sample that is at most 4n
 * entries old, and neither has to ask for a particular index.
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
  }));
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
  samples(): historypb.Sample[] {
    const ends = this.build().epochs.flatMap(({ last: index, sum }) =>
      sum === undefined ? [] : [{ index, sum }],
    );
    const used = this.#samples.filter(({ index }) => index > 0);
    return [...ends, ...used.map(({ index, mark }) => ({ index, sum: this.sum.valueAt(mark) }))];
  }

  /**
   * Call it just before an entry is applied.
   * @param revision the store's revision before the entry
   */
  applying(entry: Entry, revision: MainRevision): void {
    this.#takeSample();
    if (entry.term !== this.term) this.#updateEpoch();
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
    this.#builder.moveTo(position);
    this.#builder.origin ??= origin;
    this.sum.restart(this.#builder.open?.sum ?? 0);
    for (const sample of this.#samples) sample.index = 0;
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
    if (open?.sum === undefined) return;
    const bits = open.last | (1 << (SAMPLES - 1));
    const sample = this.#samples[31 - Math.clz32(bits & -bits)]!;
    sample.index = open.last;
    this.sum.setMark(sample.mark);
  }

  /** The open epoch's sum is computed only when it is read, or when the epoch ends. */
  #updateEpoch(): void {
    const { open } = this.#builder;
    if (open?.sum !== undefined) open.sum = this.sum.value;
  }
}
