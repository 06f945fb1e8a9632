import { REPAIR_MEMBER } from "@kvorum/base";
import { type FileHandle, open, rename, rm } from "@kvorum/base/node";
import { BackendError } from "../../../port/port.ts";
import { lockPageOf } from "../format/page-format.ts";
import { RunningSum } from "../format/running-sum.ts";
import {
  FRAME_COMMIT_AT,
  FRAME_HEADER_BYTES,
  FRAME_SALTS_AT,
  FRAME_SUM_AT,
  WAL_HEADER_BYTES,
  WAL_SALTS_AT,
  WAL_SALTS_BYTES,
  WAL_SUM_AT,
} from "../format/wal-format.ts";

const MAGIC = 0x377f0682;

/** Bytes read at a time: a long-lived view leaves a WAL of gigabytes. */
const PIECE_BYTES = 1 << 20;

/** The disk writes so much of the copy while the next part is checked. */
export const SYNC_STEP_BYTES = 32 << 20;

/**
 * Makes sure, before SQLite opens the store, that its WAL is intact and durable.
 *
 * Intact, because SQLite replays it up to the first corrupt frame and silently drops the rest,
 * including acknowledged commits. The WAL may end in one unfinished transaction, so at most one
 * commit frame may follow a corrupt frame.
 *
 * Durable, because after a failed write or sync Linux keeps the pages in its cache as if they were
 * written. SQLite would find their frames, append to them or move them into the store, and lose it
 * all in a power loss. So the part that SQLite will use is copied to a new file, which is synced
 * and renamed over the WAL. Rewriting it in place is not enough: after a failed write, ext4 can
 * lose later writes to the same offset, even synced ones.
 *
 * A store that was closed has no WAL, and needs none of this.
 * @returns what SQLite will find in the WAL, if there is one
 * @throws BackendError "CORRUPT"; errors of the file system
 */
export async function verifyWal(path: string): Promise<WalPages | undefined> {
  const source = await open(path, "r").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw error;
  });
  if (source === undefined) return undefined;
  const copy = `${path}.tmp`;
  try {
    const { size, mode } = await source.stat();
    if (size < WAL_HEADER_BYTES) return undefined;
    // Removed and not overwritten, since a start frees the space of removed files later.
    await rm(copy, { force: true });
    const target = await open(copy, "w", mode);
    let pages: WalPages | undefined;
    try {
      const journal = new Journal(path, source, target);
      pages = await journal.copy(size);
      await journal.sync();
    } finally {
      await target.close();
    }
    await rename(copy, path);
    return pages;
  } finally {
    await source.close();
    await rm(copy, { force: true });
  }
}

class Journal {
  readonly #path: string;
  readonly #source: FileHandle;
  readonly #target: FileHandle;
  readonly #salts = Buffer.alloc(WAL_SALTS_BYTES);
  #sum = new RunningSum(false);
  #badAt: number | undefined;
  #commitsAfter = 0;
  #syncing = Promise.resolve();
  #syncedTo = 0;

  constructor(path: string, source: FileHandle, target: FileHandle) {
    this.#path = path;
    this.#source = source;
    this.#target = target;
  }

  async copy(size: number): Promise<WalPages | undefined> {
    const header = await this.#read(Buffer.alloc(WAL_HEADER_BYTES), 0);
    const magic = header.readUInt32BE(0);
    this.#sum = RunningSum.of(header);
    this.#sum.add(header, 0, WAL_SUM_AT);
    if ((magic & ~1) >>> 0 !== MAGIC || !this.#sum.equals(header, WAL_SUM_AT)) {
      // The header is written and synced before any frame, so frames need a good one.
      if (size >= WAL_HEADER_BYTES + FRAME_HEADER_BYTES) throw this.#corrupt(0);
      return undefined;
    }
    header.copy(this.#salts, 0, WAL_SALTS_AT);
    await this.#write(header, 0);
    const pages = new WalPages(header.readUInt32BE(8));
    const frameBytes = FRAME_HEADER_BYTES + pages.pageBytes;
    const pieceBytes = Math.max(1, Math.floor(PIECE_BYTES / frameBytes)) * frameBytes;
    const memory = Buffer.allocUnsafe(pieceBytes);
    for (let at = WAL_HEADER_BYTES; at + frameBytes <= size; at += pieceBytes) {
      const left = Math.floor((size - at) / frameBytes) * frameBytes;
      const piece = await this.#read(memory.subarray(0, Math.min(pieceBytes, left)), at);
      // Behind a bad frame SQLite takes none.
      const isUsed = this.#badAt === undefined;
      this.#check(piece, at, pages);
      if (isUsed) await this.#write(piece, at);
    }
    return pages;
  }

  /** Linux reports a failed write to only one sync, so each one's result counts. */
  async sync(): Promise<void> {
    await this.#syncing;
    await this.#target.sync();
  }

  /** @param start the offset in the WAL of `piece`, which holds complete frames */
  #check(piece: Buffer, start: number, pages: WalPages): void {
    const frameBytes = FRAME_HEADER_BYTES + pages.pageBytes;
    for (let at = 0; at < piece.length; at += frameBytes) {
      // Frames of an earlier round, which this one has not overwritten, have another salt.
      const saltsAt = at + FRAME_SALTS_AT;
      const isCurrent = this.#salts.compare(piece, saltsAt, saltsAt + WAL_SALTS_BYTES) === 0;
      if (this.#badAt === undefined) {
        this.#sum.addFrame(piece, at, pages.pageBytes);
        if (!isCurrent || !this.#sum.equals(piece, at + FRAME_SUM_AT)) this.#badAt = start + at;
      }
      const pageCount = piece.readUInt32BE(at + FRAME_COMMIT_AT);
      if (this.#badAt === undefined) {
        pages.add(piece.readUInt32BE(at), pageCount);
        continue;
      }
      if (isCurrent && pageCount !== 0) this.#commitsAfter++;
      if (this.#commitsAfter > 1) throw this.#corrupt(this.#badAt);
    }
  }

  async #read(target: Buffer, position: number): Promise<Buffer> {
    for (let done = 0; done < target.length;) {
      const left = target.length - done;
      const { bytesRead } = await this.#source.read(target, done, left, position + done);
      if (bytesRead === 0) throw this.#corrupt(position + done);
      done += bytesRead;
    }
    return target;
  }

  async #write(bytes: Buffer, position: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      const left = bytes.length - done;
      done += (await this.#target.write(bytes, done, left, position + done)).bytesWritten;
    }
    if (position - this.#syncedTo < SYNC_STEP_BYTES) return;
    await this.#syncing;
    this.#syncedTo = position;
    this.#syncing = this.#target.datasync();
    // The next step or `sync` throws its error.
    this.#syncing.catch(() => {});
  }

  #corrupt(at: number): BackendError {
    return new BackendError(
      "CORRUPT",
      `${this.#path}: the WAL is corrupt at byte ${at}, before intact commits`,
      { remedy: REPAIR_MEMBER },
    );
  }
}

/** The pages written by the commits in SQLite's WAL. */
export class WalPages {
  readonly #lockPage: number;
  readonly #committed = new Set<number>();
  #pending: number[] = [];
  /** The store's page count after the last commit; 0 without one. */
  #pageCount = 0;
  readonly pageBytes: number;

  constructor(pageBytes: number) {
    this.pageBytes = pageBytes;
    this.#lockPage = lockPageOf(pageBytes);
  }

  /**
   * Records the WAL's next frame.
   * @param pageCount the store's size in pages if the frame ends a commit, else 0
   */
  add(page: number, pageCount: number): void {
    this.#pending.push(page);
    if (pageCount === 0) return;
    for (const committed of this.#pending) this.#committed.add(committed);
    this.#pending = [];
    this.#pageCount = pageCount;
  }

  /**
   * The last page that only the file has: all later ones are in the WAL. Undefined if the WAL has
   * no commit. Never 0, because SQLite removes the WAL of an empty file.
   */
  lastPageOfFile(): number | undefined {
    if (this.#pageCount === 0) return undefined;
    let page = this.#pageCount;
    while (page > 1 && (this.#committed.has(page) || page === this.#lockPage)) page--;
    return page;
  }
}
