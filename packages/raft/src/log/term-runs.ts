import { assert, type LogIndex, type Term } from "@kvorum/base";

/** The terms of a range of the log, run-length encoded: terms only grow, so there are few runs. */
export class TermRuns {
  readonly #runs: { readonly from: LogIndex; readonly term: Term }[] = [];

  /** Entry `index` has `term`. Entries come in order. */
  add(index: LogIndex, term: Term): void {
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ from: index, term });
  }

  at(index: LogIndex): Term {
    const run = this.#runs.findLast(({ from }) => from <= index);
    assert(run !== undefined, `the term of entry ${index} is not known any more`);
    return run.term;
  }

  clear(): void {
    this.#runs.length = 0;
  }
}
