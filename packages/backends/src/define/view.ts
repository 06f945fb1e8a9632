import {
  BackendError,
  type Bucket,
  type ScanBatch,
  type ScanRange,
  type View,
} from "../port/port.ts";
import { toEngineError } from "../shared/errors/backend-errors.ts";
import type { Health } from "../shared/lifecycle/health.ts";
import { yieldToEvents } from "../shared/scan/scan-batch.ts";
import type { StoredMoment, StoredRange } from "./definition.ts";
import { OldValues } from "./old-values.ts";
import { type Part, readPart, storedRange } from "./stored-records.ts";

export interface DefinedViewOptions {
  /** The live store, or the engine's own point-in-time view of it. */
  readonly source: StoredMoment;
  readonly health: Health;
  /** The path to name in errors. */
  readonly file: string;
  readonly onClose: () => void;
}

/** A frozen view, which also works for an engine that has no views of its own. */
export class DefinedView implements View {
  /** If the source is the live store, each key's value must be saved here before it is written. */
  readonly oldValues = new OldValues();
  readonly #options: DefinedViewOptions;
  readonly #reads = new Set<Promise<Part>>();
  #closing: Promise<void> | undefined;

  constructor(options: DefinedViewOptions) {
    this.#options = options;
  }

  async *scan(bucket: Bucket, range: ScanRange = {}): AsyncGenerator<ScanBatch> {
    const { start, end } = storedRange(range);
    let next: Buffer | undefined = start;
    while (next !== undefined) {
      const remaining: StoredRange = { start: next, end };
      const restored = this.oldValues.restore(
        bucket,
        remaining,
        await this.#read(bucket, remaining),
      );
      next = restored.next;
      for (const batch of restored.batches) {
        yield batch;
        this.#check();
      }
      if (next !== undefined) await yieldToEvents();
      this.#check();
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    try {
      // Wait for reads in flight, or the engine would free what they are reading.
      await Promise.allSettled(this.#reads);
      await this.#options.source.close?.();
    } finally {
      this.#options.onClose();
    }
  }

  async #read(bucket: Bucket, range: StoredRange): Promise<Part> {
    this.#check();
    const { source, file } = this.#options;
    const read = readPart(source, { bucket, range, file });
    this.#reads.add(read);
    try {
      return await read;
    } catch (error) {
      // If the view or store was closed meanwhile, report that instead of the engine's error.
      this.#check();
      throw toEngineError(error, file);
    } finally {
      this.#reads.delete(read);
    }
  }

  #check(): void {
    this.#options.health.check();
    if (this.#closing !== undefined) throw new BackendError("CLOSED", "the view is closed");
  }
}
