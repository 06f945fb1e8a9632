import { closeSync, fdatasyncSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { linuxFunction, type NativeFunction } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";

/** Source: fcntl.h of Linux; s390x has another number. */
const POSIX_FADV_DONTNEED = process.arch === "s390x" ? 6 : 4;

/** Drops files from the page cache, which needs no root. Pages that a process has mapped stay. */
export class PageCache {
  readonly #fadvise: NativeFunction;

  /** @throws BenchError "MISSING" except on 64-bit Linux */
  constructor() {
    const fadvise = linuxFunction("int posix_fadvise(int, int64_t, int64_t, int)");
    if (fadvise === undefined) throw new BenchError("MISSING", "evicting files needs 64-bit Linux");
    this.#fadvise = fadvise;
  }

  /** Evicts every file below `directory`. Closing them releases this process's POSIX locks on them. */
  evict(directory: string): void {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name);
      try {
        if (entry.isDirectory()) this.evict(path);
        else if (entry.isFile()) this.#evictFile(path);
      } catch (error) {
        // An open store may delete a file at any time.
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      }
    }
  }

  #evictFile(path: string): void {
    const descriptor = openSync(path, "r");
    try {
      // Dirty pages would stay. A refused hint shows later, as reads that miss the disk.
      fdatasyncSync(descriptor);
      this.#fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
    } finally {
      closeSync(descriptor);
    }
  }
}
