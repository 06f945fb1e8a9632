import { closeSync, fstatSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { BackendError } from "../../../port/port.ts";
import type { OpenLog } from "../format/log-format.ts";
import { fileNumber, type Manifest } from "../format/manifest.ts";
import type { LiveFiles, LiveTable } from "../format/version-edit.ts";
import { FIRST_KEY } from "../key-codec.ts";
import { LEVELDB_HOLD_ATTEMPTS_MAX, LEVELDB_REPLACED_BYTES_MAX } from "../limits.ts";
import type { LeveldbStore } from "../open-store.ts";
import { linkReplaced, removeLinks } from "./table-links.ts";

/** The files of a store at one moment; they can be read until they are let go. */
export interface HeldFiles {
  readonly tables: readonly LiveTable[];
  readonly logs: readonly OpenLog[];
  /** The manifest, as far as it tells of these. */
  readonly manifest: OpenLog;
  release(): Promise<void>;
}

export interface HoldOptions {
  readonly directory: string;
  readonly manifest: Manifest;
  /** Called if the tables that were replaced during the hold can't be removed after it. */
  readonly onRemovalError?: (error: unknown) => void;
}

interface Hold {
  close(): Promise<void>;
}

/**
 * Pins the files that make up the store now. Nothing may be committed until this resolves.
 *
 * Nowhere in this engine is a LevelDB snapshot open during a commit. That includes whatever uses
 * one internally: iterators, `getMany`, `has`, `clear` and the asynchronous `get`. For a snapshot,
 * LevelDB 1.20 keeps several versions of a key, and may split them across neighbouring tables of
 * one level. If a compaction then moves the table with the newest version down, `get` returns an
 * older version, or a deleted record.
 *
 * Tables never change, so it is enough to prevent their removal, and LevelDB removes no table that
 * an iterator might read. The iterator made here reads nothing. classic-level gives each iterator a
 * snapshot; this one is closed in the same turn. While nothing is committed it has the latest
 * sequence number, so a compaction that begins meanwhile keeps no extra versions for it.
 *
 * LevelDB writes a change to the manifest, syncs it and only then applies it. It has applied all
 * changes once its table count in each level matches the manifest's, since every change of tables
 * alters one of those counts.
 */
export async function holdFiles(store: LeveldbStore, options: HoldOptions): Promise<HeldFiles> {
  const { directory, manifest } = options;
  for (let attempt = 0; attempt < LEVELDB_HOLD_ATTEMPTS_MAX; attempt++) {
    if (attempt > 0) await pause(Math.min(attempt, 20));
    const live = manifest.read();
    if (!isTakenOver(store, live)) continue;
    const hold = holdTables(store);
    let logs: readonly OpenLog[] | undefined;
    try {
      logs = openLogs(directory, live);
    } catch (error) {
      await hold.close();
      throw error;
    }
    if (logs !== undefined && manifest.isRead) {
      return heldFiles({ ...options, store, hold, tables: [...live.tables.values()], logs });
    }
    closeLogs(logs ?? []);
    await hold.close();
  }
  throw new BackendError(
    "IO",
    `${directory}: can't get a consistent set of LevelDB's files; check the disk and start again`,
  );
}

function heldFiles(
  parts: HoldOptions & {
    readonly store: LeveldbStore;
    readonly hold: Hold;
    readonly tables: readonly LiveTable[];
    readonly logs: readonly OpenLog[];
  },
): HeldFiles {
  const { directory, store, manifest, hold, tables, logs } = parts;
  const release = async (): Promise<void> => {
    closeLogs(logs);
    let links: string | undefined;
    try {
      const now = manifest.read();
      if (replacedBytes(tables, now) < LEVELDB_REPLACED_BYTES_MAX) return;
      links = await linkReplaced(directory, now);
    } finally {
      await hold.close();
    }
    // Nobody waits for it. If the store is closed meanwhile, the next start removes them.
    void removeReplaced(store, links).catch((error: unknown) => {
      if (store.status === "open") parts.onRemovalError?.(error);
    });
  };
  return { tables, logs, manifest: manifest.records, release };
}

/** Keeps the present tables in the directory until it is closed. */
function holdTables(store: LeveldbStore): Hold {
  const snapshot = store.snapshot();
  try {
    return store.iterator({ snapshot, limit: 0 });
  } finally {
    // Releases the snapshot before it returns the promise.
    void snapshot.close();
  }
}

/**
 * LevelDB removes tables only when it changes its files, which may be long after they were let go.
 * Where they take much space, it is made to write what it has in memory to a table.
 */
async function removeReplaced(store: LeveldbStore, links: string | undefined): Promise<void> {
  await store.compactRange(FIRST_KEY, FIRST_KEY);
  if (links !== undefined) await removeLinks(links);
}

function replacedBytes(held: readonly LiveTable[], now: LiveFiles): number {
  let bytes = 0;
  for (const { number, sizeBytes } of held) if (!now.tables.has(number)) bytes += sizeBytes;
  return bytes;
}

function isTakenOver(store: LeveldbStore, { tables }: LiveFiles): boolean {
  const counts = new Array<number>(LEVELS).fill(0);
  for (const { level } of tables.values()) counts[level]!++;
  return counts.every((count, level) => {
    return Number(store.getProperty(`leveldb.num-files-at-level${level}`)) === count;
  });
}

/** Undefined when one was removed meanwhile, because its records are in a table now. */
function openLogs(directory: string, { firstLog }: LiveFiles): OpenLog[] | undefined {
  const logs: OpenLog[] = [];
  try {
    for (const name of readdirSync(directory)) {
      if (!name.endsWith(".log") || fileNumber(name) < firstLog) continue;
      const file = join(directory, name);
      const descriptor = openSync(file, "r");
      logs.push({ file, descriptor, length: fstatSync(descriptor).size });
    }
    return logs;
  } catch (error) {
    closeLogs(logs);
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => void nodeClock.after(durationMs, resolve));
}

function closeLogs(logs: readonly OpenLog[]): void {
  for (const { descriptor } of logs) closeSync(descriptor);
}

/** LevelDB has levels 0 to 6. */
const LEVELS = 7;
