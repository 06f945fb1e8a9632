import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from "node:fs";
import { BackendError } from "../port.js";
import type { Connection } from "./connection.js";
import { PageFile } from "./page-file.js";
import { RunningSum } from "./running-sum.js";
import { framesOf } from "./snapshot.js";
import {
  FRAME_COMMIT_AT,
  FRAME_HEADER_BYTES,
  FRAME_SALTS_AT,
  FRAME_SUM_AT,
  INDEX_COPY_IS_INIT_AT,
  WAL_HEADER_BYTES,
} from "./wal-format.js";
import { WalFrames } from "./wal-frames.js";

export interface ChangedPage {
  readonly page: number;
  readonly bytes: Buffer;
}

/** Reads the store and gives the pages to write: at least one, and none beyond its end. */
export type PageChange = (file: PageFile) => Iterable<ChangedPage>;

/**
 * Commits whole pages, which SQL can do only with `sqlite_dbpage`; better-sqlite3 is built without.
 *
 * It acts like a writer that dies at the end of a commit: it appends frames to the journal, syncs
 * them, and leaves the two headers of the journal's index unequal. SQLite then rebuilds the index.
 * So the commit is atomic, and open transactions don't see it. Writing to the file itself would
 * give neither. Source: SQLite, "WAL-mode File Format", 4; walIndexReadHdr.
 */
export class JournalWriter {
  readonly #connection: Connection;
  /** These two go with the thread: closing one would take SQLite's locks from the process. */
  #file: number | undefined;
  #index: number | undefined;

  /** @param connection the only one that writes */
  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /**
   * @param framesMax of the journal before; readers wait while SQLite reads all of it again
   * @returns false, with nothing changed, if the journal is empty or longer, or if the process has
   *   no descriptors left
   * @throws what `change` throws; errors of SQLite and the file system. No commit may follow.
   */
  commit(change: PageChange, framesMax: number): boolean {
    const connection = this.#connection;
    const before = framesOf(connection).all;
    if (before <= 0 || before > framesMax) return false;
    const added = connection.transaction(() => this.#append(change, before)).immediate();
    if (added === 0) return false;
    writeAll(this.#index!, Buffer.of(0), INDEX_COPY_IS_INIT_AT);
    // Rebuilds the index, or waits for the reader that does.
    connection.exec("BEGIN IMMEDIATE; COMMIT");
    const after = framesOf(connection).all;
    // Another program's checkpoint may have emptied the journal, with or without these frames.
    if (after === before + added || after <= 0) return true;
    const text = `SQLite finds ${after} of the ${before + added} frames that were written`;
    throw new BackendError("IO", `${connection.name}-wal: ${text}`);
  }

  /** @returns the number of frames that it added */
  #append(change: PageChange, frameCount: number): number {
    const { name: path } = this.#connection;
    const pageBytes = this.#connection.pragma("page_size", { simple: true }) as number;
    let journal: number | undefined;
    let frames: WalFrames | undefined;
    try {
      this.#file ??= openSync(path, "r");
      this.#index ??= openSync(`${path}-shm`, "r+");
      journal = openSync(`${path}-wal`, "r+");
      frames = new WalFrames(`${path}-wal`);
      const header = frames.header();
      const last = Buffer.alloc(FRAME_HEADER_BYTES + pageBytes);
      const end = WAL_HEADER_BYTES + frameCount * last.length;
      if (readSync(journal, last, 0, last.length, end - last.length) < last.length) return 0;
      frames.find(header, frameCount, pageBytes);
      const pageCount = last.readUInt32BE(FRAME_COMMIT_AT);
      const file = new PageFile({ path, descriptor: this.#file, pageBytes, pageCount, frames });
      let added = 0;
      for (const frame of framesAfter(last, header, change(file))) {
        writeAll(journal, frame, end + added++ * frame.length);
      }
      fdatasyncSync(journal);
      return added;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EMFILE" || code === "ENFILE") return 0;
      throw error;
    } finally {
      frames?.close();
      if (journal !== undefined) closeSync(journal);
    }
  }
}

/** One transaction behind the frame `last`, with its salts and its size of the store. */
function* framesAfter(last: Buffer, header: Buffer, pages: Iterable<ChangedPage>) {
  const sum = RunningSum.of(header);
  sum.read(last, FRAME_SUM_AT);
  const frameOf = ({ page, bytes }: ChangedPage, commits: boolean): Buffer => {
    const frame = Buffer.concat([last.subarray(0, FRAME_HEADER_BYTES), bytes]);
    frame.writeUInt32BE(page);
    if (!commits) frame.writeUInt32BE(0, FRAME_COMMIT_AT);
    sum.add(frame, 0, FRAME_SALTS_AT);
    sum.add(bytes, 0, bytes.length);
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
