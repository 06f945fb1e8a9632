import { isEngineName } from "@kvorum/backends";
import { type File, freeInSteps, messageOf, type PinnedFiles } from "@kvorum/base";
import type { DataDirPaths } from "../data-dir/data-dir-paths.js";
import { LEFTOVER_FREE_BYTES_MIN, LEFTOVER_PINS } from "../data-dir/limits.js";
import { holdsStoreData } from "../data-dir/unnamed-stores.js";
import { indexOfDatabase } from "../state-machine/store/install-snapshot.js";
import type { MemberOptions } from "./member-options.js";

type Options = Pick<MemberOptions, "fs" | "clock" | "logger" | "engine" | "defragmentAtStartBytes">;

/**
 * Reclaims the space of files that a start removes, while the member already serves. A crash may
 * leave as much behind as the store holds: half a defragmentation, a snapshot, the output of an
 * engine's compaction. ext4 with `discard` took half a second a GB to free that.
 *
 *     pin the large files -> the start and the engine remove some -> free those in steps
 *
 * Nothing here fails a start: after an error the space is freed at once.
 */
export class LeftoverSpace {
  readonly #options: Options;
  #directory = "";
  #pinned: PinnedFiles | undefined;
  #freeing = Promise.resolve();
  #skipsPauses = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call it once, when the directory is locked. Pins nothing if the start may need the space. */
  async pin(dataDir: DataDirPaths): Promise<void> {
    const { fs, engine, defragmentAtStartBytes = 0 } = this.#options;
    // Another engine may go on using a file that it has removed.
    if (fs.pinFiles === undefined || !isEngineName(engine.name)) return;
    this.#directory = dataDir.memberDirectory;
    try {
      const names = await fs.list(dataDir.snapDirectory);
      const mayImport = names.some((name) => indexOfDatabase(name) !== undefined);
      if (mayImport || defragmentAtStartBytes > 0 || (await this.#isSpaceLow())) return;
      const includes = (path: string): boolean => holdsStoreData(dataDir, path);
      this.#pinned = fs.pinFiles({ directory: this.#directory, includes, ...LEFTOVER_PINS });
    } catch (error) {
      this.#warn(error);
    }
  }

  /** The start removes nothing more. @returns whether there is any space to free */
  async beginFreeing(): Promise<boolean> {
    const files = await this.#pinned?.takeRemoved().catch((error: unknown) => this.#warn(error));
    if (files === undefined || files.length === 0) return false;
    this.#freeing = this.#freeAll(files);
    return true;
  }

  /** Frees what is left at once. @returns as `beginFreeing`, if that was not called before */
  async close(): Promise<boolean> {
    this.#skipsPauses = true;
    const isAnyFreed = await this.beginFreeing();
    await this.#freeing;
    return isAnyFreed;
  }

  async #freeAll(files: readonly File[]): Promise<void> {
    for (const file of files) await this.#free(file).catch((error: unknown) => this.#warn(error));
  }

  async #free(file: File): Promise<void> {
    const skipsPauses = async (): Promise<boolean> =>
      this.#skipsPauses || (await this.#isSpaceLow());
    try {
      await freeInSteps(file, await file.sizeBytes(), { clock: this.#options.clock, skipsPauses });
    } finally {
      await file.close();
    }
  }

  async #isSpaceLow(): Promise<boolean> {
    return ((await this.#options.fs.freeBytes?.(this.#directory)) ?? 0) < LEFTOVER_FREE_BYTES_MIN;
  }

  #warn(error: unknown): undefined {
    const fields = { path: this.#directory, error: messageOf(error) };
    this.#options.logger.warn("can't free leftover files in steps, so they go at once", fields);
  }
}
