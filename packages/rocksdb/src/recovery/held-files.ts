import type { BigIntStats } from "node:fs";
import { type FileHandle, open, readdir, readlink, stat } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { reclaimFile } from "@kvorum/backends/define";

/** Between two looks at which of the files were removed. */
const POLL_MS = 1_000;

/** Reclaiming is urgent once this much more was removed since it began: one of the largest files. */
export const BEHIND_BYTES = 256 * 1024 * 1024;

const OPEN_FILES = "/proc/self/fd";

interface Removed {
  readonly path: string;
  readonly handle: FileHandle;
  readonly stats: BigIntStats;
}

/**
 * Keeps large files open, so that the OS does not free their space when RocksDB removes them, and
 * then frees the space in steps. The end of a compaction removes gigabytes, and on a file system
 * that discards each freed block the member's WAL would wait behind that. For Linux.
 * RocksDB's own `DeleteScheduler` does the same, but the library does not offer it.
 *
 * A file is truncated only if it has no links left and is open nowhere else in the process. That
 * spares files shared with a copy of the store, and files that RocksDB still reads after somebody
 * removed them by mistake.
 */
export class HeldFiles {
  readonly #handles = new Map<string, FileHandle>();
  readonly #closed = new AbortController();
  #polling: Promise<void> | undefined;

  /** One call at a time, and none after `close`. @throws the system's errors, ENOENT among them */
  async hold(path: string): Promise<void> {
    if (this.#handles.has(path)) return;
    // Some file systems of FUSE count no names: a live file would be taken for removed.
    if ((await stat(path)).nlink === 0) return;
    this.#handles.set(path, await open(path, "r+"));
    this.#polling ??= this.#pollWhileAny();
  }

  /** What is left of removed files is freed at once. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#polling;
    await this.#letGo([...this.#handles.keys()]);
  }

  async #pollWhileAny(): Promise<void> {
    const { signal } = this.#closed;
    while (this.#handles.size > 0 && !signal.aborted) {
      let removed: readonly Removed[] = [];
      try {
        await delay(POLL_MS, undefined, { signal, ref: false });
        removed = await this.#findRemoved();
        if (removed.length > 0) await this.#free(removed);
      } catch {
        // It is being closed, or the system refuses a call. The space is freed all the same, at
        // once.
      }
      await this.#letGo(removed.map(({ path }) => path));
    }
    this.#polling = undefined;
  }

  async #findRemoved(): Promise<Removed[]> {
    const removed: Removed[] = [];
    for (const [path, handle] of this.#handles) {
      const stats = await handle.stat({ bigint: true });
      if (stats.nlink === 0n) removed.push({ path, handle, stats });
      else if (await isRemovedOnNfs(handle)) await this.#letGo([path]);
    }
    return removed;
  }

  async #free(removed: readonly Removed[]): Promise<void> {
    const uses = await countOpenFiles();
    const { signal } = this.#closed;
    let isBehind = false;
    for (const file of removed) {
      if (uses.get(identityOf(file.stats)) !== 1) continue;
      isBehind ||= (await this.#bytesRemovedSince(removed)) >= BEHIND_BYTES;
      const sizeBytes = Number(file.stats.size);
      await reclaimFile(file.handle, { sizeBytes, isUrgent: isBehind, signal });
    }
  }

  async #bytesRemovedSince(known: readonly Removed[]): Promise<number> {
    const paths = new Set(known.map(({ path }) => path));
    const later = (await this.#findRemoved()).filter(({ path }) => !paths.has(path));
    return later.reduce((sum, { stats }) => sum + Number(stats.size), 0);
  }

  /** Nothing was written through these handles, so an error of their closing tells of no loss. */
  async #letGo(paths: readonly string[]): Promise<void> {
    const closed = paths.map((path) => this.#handles.get(path)?.close());
    for (const path of paths) this.#handles.delete(path);
    await Promise.allSettled(closed);
  }
}

/** There a file that is removed while it is open gets a hidden name, until it is closed. */
async function isRemovedOnNfs({ fd }: FileHandle): Promise<boolean> {
  return /\/\.nfs[0-9a-f]+$/.test(await readlink(`${OPEN_FILES}/${fd}`));
}

/** How often the process has each file open. */
async function countOpenFiles(): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  for (const descriptor of await readdir(OPEN_FILES)) {
    try {
      const identity = identityOf(await stat(`${OPEN_FILES}/${descriptor}`, { bigint: true }));
      counts.set(identity, (counts.get(identity) ?? 0) + 1);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  return counts;
}

function identityOf({ dev, ino }: BigIntStats): string {
  return `${dev} ${ino}`;
}
