import { dirname } from "node:path";
import { messageOf, rethrowInvariant, withoutRemedy } from "@kvorum/base";
import {
  type NoteLocation,
  removeCorruptionNote,
  writeCorruptionNote,
  writeCorruptionNoteSync,
} from "../../data-dir/stores/corruption-note.ts";
import { isCorruption } from "./is-corruption.ts";
import type { StoreSettings } from "./store-settings.ts";

export interface SeenCorruptionOptions
  extends Pick<StoreSettings, "fs" | "clock" | "logger" | "onFault"> {
  /** The directory of the store in use. It changes when a leader's snapshot is installed. */
  readonly engineDirectory: () => string;
}

/**
 * Remembers the corruption that a running member has found in its store. It also writes the
 * corruption note, a file from which the member learns of the corruption when it restarts.
 */
export class SeenCorruption {
  readonly #options: SeenCorruptionOptions;
  #seen: { readonly error: Error; readonly directory: string; isNoted: boolean } | undefined;
  #isDiverged = false;
  /** The writes and removals of the note that are in flight. They run in order. */
  #writing: Promise<void> | undefined;
  #listener: (() => void) | undefined;

  constructor(options: SeenCorruptionOptions) {
    this.#options = options;
  }

  /** The first error that showed the store in use to be corrupt. */
  get error(): Error | undefined {
    return this.#seen?.directory === this.#options.engineDirectory() ? this.#seen.error : undefined;
  }

  /** `listener` is called when `notice` first finds a store corrupt. There is one listener. */
  onNoticed(listener: () => void): void {
    this.#listener = listener;
  }

  /** Records the error of a background read if it is corruption. The member keeps serving. */
  notice(error: unknown): void {
    if (!isCorruption(error)) return;
    const isFirst = this.error === undefined;
    this.#note(error);
    if (!isFirst) return;
    const message = "the store is corrupt; serving on until it can be repaired";
    this.#options.logger.error(message, { error: error.message });
    this.#listener?.();
  }

  /**
   * Shuts the member down through `onFault`. If the error is corruption, the note is written first.
   */
  fault(error: unknown): void {
    if (isCorruption(error)) this.#note(error);
    const { onFault } = this.#options;
    if (this.#writing === undefined) onFault(error);
    else void this.#writing.then(() => onFault(error));
  }

  /**
   * Shuts down a member whose data differs from a quorum's. The note makes it fetch another
   * member's store when it restarts.
   */
  outvoted(error: Error): void {
    this.#isDiverged = true;
    this.#seen = undefined;
    this.#note(error);
    this.fault(error);
  }

  /**
   * Forgets the corruption. Call it when a check that began after the error has passed the whole
   * store.
   */
  clear(): void {
    this.#seen = undefined;
    this.#enqueue(() => removeCorruptionNote(this.#location()));
  }

  /**
   * Resolves when no change of the note is in flight. Await it before unlocking the data directory.
   */
  async settled(): Promise<void> {
    await this.#writing;
  }

  #note(error: Error): void {
    const { clock, engineDirectory } = this.#options;
    if (this.#seen === undefined || this.error === undefined) {
      this.#seen = { error, directory: engineDirectory(), isNoted: false };
    }
    const seen = this.#seen;
    if (seen.isNoted) return;
    const note = {
      error: withoutRemedy(seen.error),
      timeMs: clock.wallMs(),
      ...(this.#isDiverged && { isDiverged: true }),
    };
    const location = this.#location();
    try {
      // The note is written synchronously if possible. `fault` waits for an asynchronous write
      // before it shuts the member down, and the member would serve from the corrupt store during
      // that wait.
      seen.isNoted = this.#writing === undefined && writeCorruptionNoteSync(location, note);
    } catch (cause) {
      this.#failed(cause);
      return;
    }
    if (seen.isNoted) return;
    this.#enqueue(async () => {
      if (!seen.isNoted) await writeCorruptionNote(location, note);
      seen.isNoted = true;
    });
  }

  #enqueue(change: () => Promise<void>): void {
    const writing = (this.#writing ?? Promise.resolve())
      .then(change)
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        if (this.#writing === writing) this.#writing = undefined;
      });
    this.#writing = writing;
  }

  /** A failure to update the note is only logged. The corruption is what the operator must see. */
  #failed(error: unknown): void {
    rethrowInvariant(error);
    this.#options.logger.warn("failed to update the corruption note", { error: messageOf(error) });
  }

  #location(): NoteLocation {
    const engineDirectory = this.#options.engineDirectory();
    const dataDir = { memberDirectory: dirname(engineDirectory), engineDirectory };
    return { fs: this.#options.fs, dataDir };
  }
}
