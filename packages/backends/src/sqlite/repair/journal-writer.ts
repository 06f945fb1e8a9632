import { fdatasyncSync, openSync, readSync, writeSync } from "node:fs";
import { BackendError } from "../../port.js";
import type { Connection } from "../connection.js";
import { PageFile } from "../format/page-file.js";
import { RunningSum } from "../format/running-sum.js";
import {
  FRAME_COMMIT_AT,
  FRAME_HEADER_BYTES,
  FRAME_SUM_AT,
  INDEX_COPY_IS_INIT_AT,
  INDEX_FRAME_COUNT_AT,
  WAL_HEADER_BYTES,
} from "../format/wal-format.js";
import { WalFrames } from "../format/wal-frames.js";

export interface ChangedPage {
  readonly page: number;
  readonly bytes: Buffer;
}

/** Reads the store and gives the pages to write: none beyond its end. */
export type PageChange = (file: PageFile) => Iterable<ChangedPage>;

interface Files {
  readonly file: number;
  readonly index: number;
  readonly journal: number;
  readonly frames: WalFrames;
}

/**
 * Commits whole pages, which SQL can do only with `sqlite_dbpage`; better-sqlite3 is built without
 * it.
 *
 * It acts like a writer that dies at the end of a commit: it appends frames to SQLite's WAL, syncs
 * them, and leaves the two headers of the WAL index unequal. SQLite then rebuilds the index. So the
 * commit is atomic, and open transactions don't see it. Writing to the file itself would give
 * neither. Source: walIndexReadHdr and walIndexRecover in SQLite.
 */
export class JournalWriter {
  readonly #connection: Connection;
  /** They go with the thread: closing the first two would take SQLite's locks from the process. */
  #file: number | undefined;
  #index: number | undefined;
  #journal: number | undefined;

  /** @param connection the only one that writes */
  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * @param framesMax the longest WAL to append to; readers wait while SQLite reads all of it again
   * @returns false, with nothing changed, if the WAL is empty or longer, if there are no pages to
   *   write, or if the process has no descriptors left
   * @throws BackendError; errors of SQLite and the file system. No commit or checkpoint may follow.
   */
  commit(change: PageChange, framesMax: number): boolean {
    const files = this.#open();
    if (files === undefined) return false;
    try {
      const written = this.#locked(() => this.#append(files, change, framesMax));
      if (written === undefined) return false;
      // Taking the lock rebuilds the index, or waits for the reader that does.
      this.#locked(() => {
        const found = frameCountOf(files.index);
        // A different header means that the WAL has restarted, after a checkpoint of all its
        // frames.
        if (found >= written.frameCount || !files.frames.header().equals(written.header)) return;
        const text = `SQLite finds ${found} of the ${written.frameCount} frames that were written`;
        throw new BackendError("IO", `${this.#connection.name}-wal: ${text}`);
      });
      return true;
    } finally {
      files.frames.close();
    }
  }

  #locked<Result>(work: () => Result): Result {
    return this.#connection.transaction(work).immediate();
  }

  #open(): Files | undefined {
    const { name } = this.#connection;
    try {
      this.#file ??= openSync(name, "r");
      this.#index ??= openSync(`${name}-shm`, "r+");
      this.#journal ??= openSync(`${name}-wal`, "r+");
      const frames = new WalFrames(`${name}-wal`);
      return { file: this.#file, index: this.#index, journal: this.#journal, frames };
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EMFILE" || code === "ENFILE") return undefined;
      throw error;
    }
  }

  /** @returns the WAL's state afterwards; undefined if nothing was added */
  #append({ file, index, journal, frames }: Files, change: PageChange, framesMax: number) {
    const before = frameCountOf(index);
    if (before === 0 || before > framesMax) return undefined;
    const { name: path } = this.#connection;
    const pageBytes = this.#connection.pragma("page_size", { simple: true }) as number;
    const header = frames.header();
    frames.find(header, before, pageBytes);
    // While it rebuilds the index, SQLite silently drops all commits from a corrupt frame on.
    const last = frames.checkedLast(header);
    const pageCount = last.readUInt32BE(FRAME_COMMIT_AT);
    const pages = change(new PageFile({ path, descriptor: file, pageBytes, pageCount, frames }));
    let frameCount = before;
    for (const frame of framesAfter(last, header, pages)) {
      writeAll(journal, frame, WAL_HEADER_BYTES + frameCount++ * frame.length);
    }
    if (frameCount === before) return undefined;
    fdatasyncSync(journal);
    writeAll(index, Buffer.of(0), INDEX_COPY_IS_INIT_AT);
    return { header, frameCount };
  }
}

/** The committed frames. Read under the write lock, where SQLite can't be asked for them. */
function frameCountOf(index: number): number {
  const count = new Uint32Array(1);
  readSync(index, count, 0, count.byteLength, INDEX_FRAME_COUNT_AT);
  return count[0]!;
}

/** One transaction behind the frame `last`, with its salts and its size of the store. */
function* framesAfter(last: Buffer, header: Buffer, pages: Iterable<ChangedPage>) {
  const sum = RunningSum.of(header);
  sum.read(last, FRAME_SUM_AT);
  const frameOf = ({ page, bytes }: ChangedPage, commits: boolean): Buffer => {
    const frame = Buffer.concat([last.subarray(0, FRAME_HEADER_BYTES), bytes]);
    frame.writeUInt32BE(page);
    if (!commits) frame.writeUInt32BE(0, FRAME_COMMIT_AT);
    sum.addFrame(frame, 0, bytes.length);
    sum.write(frame, FRAME_SUM_AT);
    return frame;
  };
  let held: ChangedPage | undefined;
  for (const page of pages) {
    if (held !== undefined) yield frameOf(held, false);
    held = page;
  }
  if (held !== undefined) yield frameOf(held, true);
}

function writeAll(descriptor: number, bytes: Buffer, position: number): void {
  for (let done = 0; done < bytes.length; ) {
    done += writeSync(descriptor, bytes, done, bytes.length - done, position + done);
  }
}
