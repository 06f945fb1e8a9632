import { signal } from "@preact/signals";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import type { Diagnostics } from "../api/diagnostics.ts";

/** The times of the revisions on show, as a member of Kvorum has recorded them. */
export class RevisionTimes {
  /** Undefined for a revision whose time the member doesn't know. */
  readonly byRevision = signal<ReadonlyMap<number, number | undefined>>(new Map());
  readonly error = signal<CallError | undefined>(undefined);
  readonly #diagnostics: Pick<Diagnostics, "isAvailable" | "times">;
  #wanted: readonly number[] = [];
  #isReading = false;

  constructor(diagnostics: Pick<Diagnostics, "isAvailable" | "times">) {
    this.#diagnostics = diagnostics;
  }

  /** Reads those that are new and forgets all others, with one call in flight at a time. */
  async show(revisions: readonly number[]): Promise<void> {
    this.#wanted = revisions;
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      if (!(await this.#diagnostics.isAvailable())) return;
      for (let read: readonly number[] | undefined; read !== this.#wanted;) {
        read = this.#wanted;
        await this.#read(read);
      }
      this.error.value = undefined;
    } catch (error) {
      this.error.value = callErrorOf(error);
    } finally {
      this.#isReading = false;
    }
  }

  async #read(revisions: readonly number[]): Promise<void> {
    const known = this.byRevision.peek();
    const missing = [...new Set(revisions)].filter((revision) => !known.has(revision));
    if (missing.length === 0) return;
    const times = await this.#diagnostics.times(missing, { isPolling: true, neverPrompts: true });
    const next = new Map(revisions.map((revision) => [revision, known.get(revision)]));
    for (const [i, revision] of missing.entries()) next.set(revision, times[i]);
    this.byRevision.value = next;
  }
}
