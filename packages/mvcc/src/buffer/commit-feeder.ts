import type { CommitInParts, FastBackend } from "@kvorum/backends";
import type { Clock } from "@kvorum/base";
import { limits } from "../limits.ts";
import { CommitOps } from "./commit-ops.ts";
import type { WriteGeneration } from "./write-generation.ts";

/** Receives the engine's commit and the start time of the last slice. */
export type OnFed = (committed: Promise<void>, startMs: number) => void;

/**
 * Turns each generation into one engine commit. The operations are gathered in slices, one per
 * turn. A long generation goes to the engine slice by slice, if the engine supports that.
 */
export class CommitFeeder {
  readonly #backend: FastBackend;
  readonly #clock: Clock;
  readonly #ops: CommitOps;

  /** @param usualOpsMax how many operation objects are kept for reuse */
  constructor(backend: FastBackend, clock: Clock, usualOpsMax: number) {
    this.#backend = backend;
    this.#clock = clock;
    this.#ops = new CommitOps(usualOpsMax);
  }

  /** Call it after the previous commit has settled. For a single slice, `onFed` runs at once. */
  feed(generation: WriteGeneration, onFed: OnFed): void {
    const isLong = generation.ops > limits.commitSliceOps;
    const parts = isLong ? this.#backend.commitInParts?.(generation.bytes) : undefined;
    const most = parts === undefined ? limits.commitSliceOps : limits.commitPartOps;
    const slice = (from: number): void => {
      const startMs = this.#clock.nowMs();
      const next = generation.addOps(this.#ops, from, most);
      if (parts !== undefined) this.#addTo(parts);
      if (next < generation.ops) this.#clock.soon(() => slice(next));
      else onFed(parts?.commit() ?? this.#backend.commit(this.#ops.list, this.clear), startMs);
    };
    slice(0);
  }

  /** Call it when a commit has settled. */
  readonly clear = (): void => this.#ops.clear();

  #addTo(parts: CommitInParts): void {
    parts.add(this.#ops.list);
    this.#ops.clear();
  }
}
