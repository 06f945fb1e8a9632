/** Takes each revision that a compaction forgets; positional, because they are many. */
export interface DeadRevisionSink {
  add(main: number, sub: number, isTombstone: boolean): void;
}

/** Takes the revisions in `[from, to)` of some keys; positional, because they are many. */
export interface ChangeSink {
  readonly from: number;
  /** The sink may lower it with each `add`. */
  readonly to: number;
  /** No further key is wanted. */
  readonly isDone: boolean;
  add(key: string, main: number, sub: number, isTombstone: boolean): void;
}
