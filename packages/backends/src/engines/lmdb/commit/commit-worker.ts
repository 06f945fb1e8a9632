import { accessSync, closeSync, fdatasyncSync, openSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { deletedKeys } from "../../../shared/commit/packed-ops.ts";
import { type ServedStore, serveCommits } from "../../../shared/commit/serve-commits.ts";
import { loadZstd } from "../../../shared/compression/load-zstd.ts";
import type { ValueEncoding } from "../../../shared/compression/value-encoding.ts";
import { toBackendError } from "../../../shared/errors/backend-errors.ts";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { warnThrough } from "../../../shared/thread/messages.ts";
import { copyFile } from "../data-file.ts";
import { StoreCopy } from "../defragment/store-copy.ts";
import {
  type Environment,
  openEnvironment,
  openUnsyncedEnvironment,
  statOf,
} from "../environment.ts";
import { prefetchRecords } from "../format/prefetch-records.ts";
import { LMDB_COPY_SYNC_BYTES } from "../limits.ts";
import { SparseTail } from "../recovery/sparse-tail.ts";
import { passGate } from "./exit-gate.ts";
import type { CommitThreadData, Result, Work } from "./messages.ts";
import { writeOps } from "./write-ops.ts";

/** The errno EIO, which LMDB also reports for a short write on a full disk. */
const EIO = 5;

/** The file descriptor of stderr. */
const STANDARD_ERROR = 2;

/**
 * The store in the commit thread, which shares LMDB's environment with the reading thread. Running
 * a transaction here in one synchronous call costs the event loop a third as much as handing each
 * operation to lmdb-js's own thread.
 */
class CommittingStore implements ServedStore<Work, Result> {
  readonly #readAhead: ReadAhead | undefined;
  readonly #open: (file: string) => Environment;
  readonly #values: ValueEncoding;
  /**
   * LMDB flushes a commit's data pages, but writes its meta page with O_DSYNC, which on macOS
   * leaves it in the drive's cache. Node's sync is F_FULLFSYNC there.
   * Source: mdb_env_write_meta in mdb.c; uv__fs_fsync in libuv.
   */
  readonly #syncsAfterCommit: boolean;
  /** Opened with the environment, since a commit must not fail for lack of a descriptor. */
  #syncDescriptor: number | undefined;
  #file: string;
  #tail: SparseTail;
  #opened: Environment | undefined;
  #copy: StoreCopy | undefined;
  #lastResult: Result | undefined;

  constructor(
    { file, isUnsynced, values = "plain" }: CommitThreadData,
    readAhead: ReadAhead | undefined,
  ) {
    this.#open = isUnsynced ? openUnsyncedEnvironment : openAgain;
    this.#values = values;
    this.#syncsAfterCommit = process.platform === "darwin" && !isUnsynced;
    this.#file = file;
    this.#tail = new SparseTail(file);
    this.#readAhead = readAhead;
  }

  commit(packed: Buffer): Result {
    try {
      this.#prefetchFor(deletedKeys(packed, BUCKET_IDS.key));
      this.#tail.keepBehind((this.#lastResult ?? this.#result()).stat.sizeBytes);
      writeOps(this.#environment(), packed, { values: this.#values, observer: this.#copy });
      if (this.#syncDescriptor !== undefined) fdatasyncSync(this.#syncDescriptor);
    } catch (error) {
      endPrintedLine(error);
      throw this.#explained(error);
    }
    return this.#result();
  }

  work(work: Work): Result {
    if (work.kind === "open") {
      this.#opened = { ...this.#open(work.path), file: this.#file };
      return this.#result();
    }
    if (work.kind === "move") {
      this.#closeEnvironment();
      this.#file = work.file;
      this.#tail = new SparseTail(work.file);
      return this.#result();
    }
    try {
      const copied = this.#copyWork(work);
      return { ...this.#result(), ...(copied && { copied }) };
    } catch (error) {
      endPrintedLine(error);
      throw toBackendError(error, this.#copyFile());
    }
  }

  close(): void {
    this.#copy?.close();
    this.#closeEnvironment();
  }

  /**
   * Prefetches for a compaction's deletions: they are scattered, and a large store is mostly
   * uncached.
   */
  #prefetchFor(keys: readonly Buffer[]): void {
    if (!this.#readAhead?.pays(keys.length)) return;
    prefetchRecords(this.#readAhead, { path: this.#file, purpose: "delete" }, keys);
  }

  #copyWork(work: Exclude<Work, { kind: "open" | "move" }>): Result["copied"] {
    switch (work.kind) {
      case "beginCopy":
        this.#copy = new StoreCopy(this.#environment(), this.#copyFile(), {
          readAhead: this.#readAhead,
        });
        return;
      case "copyStep": {
        const isComplete = this.#copy!.step(work.isLong ? LMDB_COPY_SYNC_BYTES : undefined);
        const { copiedBytes, pagesBytes } = this.#copy!;
        return { bytes: copiedBytes, pagesBytes, isComplete };
      }
      case "finishCopy":
        this.#copy!.finish();
        return;
      case "endCopy":
        this.#copy?.close();
        this.#copy = undefined;
    }
  }

  #copyFile(): string {
    return copyFile(dirname(this.#file));
  }

  #environment(): Environment {
    this.#opened ??= this.#open(this.#file);
    if (this.#syncsAfterCommit) this.#syncDescriptor ??= openSync(this.#file, "r+");
    return this.#opened;
  }

  #closeEnvironment(): void {
    void this.#opened?.root.close();
    this.#opened = undefined;
    if (this.#syncDescriptor !== undefined) closeSync(this.#syncDescriptor);
    this.#syncDescriptor = undefined;
  }

  #result(): Result {
    this.#lastResult = { stat: statOf(this.#environment()) };
    return this.#lastResult;
  }

  #explained(error: unknown): unknown {
    if ((error as { readonly code?: unknown }).code !== EIO) return error;
    // Space may be free again by now, so a later check would not find the disk full.
    const text = "a write failed or was cut short: the disk was full or is failing";
    return new BackendError("IO", `${this.#file}: ${text}`, { cause: error });
  }
}

/**
 * Opens the file that the reading thread has open, and fails if it was removed. lmdb-js would
 * create a new one, and the next start would mistake the latest commits for the whole store.
 */
function openAgain(file: string): Environment {
  accessSync(file);
  return openEnvironment(file);
}

/**
 * LMDB prints a failed write to stderr without a newline. This adds one. Otherwise the server's
 * fatal log line would start mid-line, and log parsers would miss it.
 */
function endPrintedLine(error: unknown): void {
  if (!String(error).includes("Attempting to write page")) return;
  try {
    writeSync(STANDARD_ERROR, "\n");
  } catch {
    // stderr is closed or its pipe is full; the failed write is the error to report.
  }
}

const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const data = workerData as CommitThreadData;
const { file, isKnownForm, gate } = data;
// Load it now: a failed thread start is retried, but a failed commit is not.
if (data.values === "zstd") loadZstd();
const readAhead = isKnownForm ? new ReadAhead({ warn: warnThrough(port) }) : undefined;
const store = new CommittingStore(data, readAhead);
serveCommits<Work, Result>(port, file, {
  commit: (packed) => passGate(gate, () => store.commit(packed)),
  work: (work) => passGate(gate, () => store.work(work)),
  close: () => store.close(),
  // A failure in the work on a copy does not affect the store.
  survives: ({ kind }) => kind !== "open" && kind !== "move",
});
