import { dirname } from "node:path";
import {
  type Clock,
  cleanUpAfter,
  type File,
  type FileSystem,
  messageOf,
  replaceFile,
  rethrowInvariant,
  systemCode,
} from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.ts";
import { diagnosticsLimits } from "../limits.ts";
import type { Span, TimeSpans } from "./time-spans.ts";

export interface SpansFileOptions {
  readonly fs: FileSystem;
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Keeps `TimeSpans` in a file. Appends are not synced, so that they don't compete with the WAL: a
 * power loss only makes the last times unknown. No failure of the file stops the member.
 */
export class SpansFile {
  readonly #options: SpansFileOptions;
  readonly #spans: TimeSpans;
  /** How much of the spans the file has; undefined if it must be written anew. */
  #savedBytes: number | undefined;
  #saving: Promise<void> | undefined;
  /** Set while saving fails. */
  #retryAtMs: number | undefined;

  constructor(spans: TimeSpans, options: SpansFileOptions) {
    this.#spans = spans;
    this.#options = options;
  }

  /** Loads the spans. Stale ones are removed durably, before their revisions can be reused. */
  async load(isStale: (span: Span) => boolean): Promise<void> {
    const { fs, path } = this.#options;
    try {
      if ((await fs.stat(path)) === undefined) return;
      const bytes = await fs.readFile(path);
      this.#spans.load(bytes, isStale);
      const { length } = this.#spans.bytes;
      if (length < bytes.length) {
        await this.#withFile((file) => file.truncate(length).then(() => file.sync()));
      }
      this.#savedBytes = length;
    } catch (error) {
      this.#warn("failed to load the times of revisions", error);
    }
  }

  /** Call after spans other than the last have changed. */
  invalidate(): void {
    this.#savedBytes = undefined;
  }

  /** Starts to write what is new, unless a write is in flight or has just failed. */
  save(): void {
    if (this.#savedBytes === this.#spans.bytes.length) return;
    if (this.#retryAtMs !== undefined && this.#options.clock.nowMs() < this.#retryAtMs) return;
    this.#saving ??= this.#write().finally(() => {
      this.#saving = undefined;
    });
  }

  async close(): Promise<void> {
    await this.#saving;
    this.save();
    await this.#saving;
  }

  async #write(): Promise<void> {
    const { fs, path, clock } = this.#options;
    const { bytes } = this.#spans;
    const from = this.#savedBytes;
    this.#savedBytes = bytes.length;
    try {
      if (from === undefined) {
        await replaceFile(fs, path, bytes);
        await fs.syncDirectory(dirname(path));
      } else await this.#withFile((file) => file.write(bytes.subarray(from), from));
      this.#retryAtMs = undefined;
    } catch (error) {
      // On a full disk, a partial copy would take space from the WAL. Usually there is none.
      await cleanUpAfter(error, () => fs.remove(`${path}.tmp`));
      if (this.#retryAtMs === undefined) this.#warn("failed to save the times of revisions", error);
      const canAppend = this.#savedBytes !== undefined && systemCode(error) !== "ENOENT";
      this.#savedBytes = canAppend ? from : undefined;
      this.#retryAtMs = clock.nowMs() + diagnosticsLimits.saveRetryMs;
    }
  }

  async #withFile(use: (file: File) => Promise<void>): Promise<void> {
    const file = await this.#options.fs.open(this.#options.path, "read-write");
    try {
      await use(file);
    } finally {
      await file.close();
    }
  }

  #warn(text: string, error: unknown): void {
    rethrowInvariant(error);
    this.#options.logger.warn(text, { path: this.#options.path, error: messageOf(error) });
  }
}
