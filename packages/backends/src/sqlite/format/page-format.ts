/**
 * A table `WITHOUT ROWID` is one B-tree whose branch pages hold records too. A child's records sort
 * before the branch record that follows it.
 *
 *     page = kind (1) | first free block (2) | cells (2) | start of cells (2) | fragments (1)
 *       | branch: last child (4) | positions of cells, in order (2 each) | free | cells | reserved
 *     cell = branch: child (4) | payload size (varint) | payload, or its first part
 *       | if not all of the payload is local: first overflow page (4)
 *     overflow page = next one, or 0 (4) | part of the payload
 *     payload = header size (varint) | kind of each column (varint) | columns
 *
 * All big-endian. Source: SQLite, "Database File Format".
 */
export const BRANCH = 2;
export const LEAF = 10;

/**
 * A table with a rowid has its records in leaves alone, whose cells have the rowid behind the
 * payload size. A cell of a branch is a child (4) and the last rowid in it.
 */
export const VALUES_BRANCH = 5;
export const VALUES_LEAF = 13;
export const FREE_BLOCK_AT = 1;
export const CELL_COUNT_AT = 3;
export const CELLS_START_AT = 5;
export const FRAGMENTS_AT = 7;
export const LAST_CHILD_AT = 8;
export const LEAF_HEADER_BYTES = 8;
export const BRANCH_HEADER_BYTES = 12;
export const CHILD_BYTES = 4;
export const OVERFLOW_HEADER_BYTES = 4;

/** What a page with a value that just fits into it has beside it. Source: the format. */
export const LEAF_CELL_BYTES = 35;

/** The least size of a free block, whose first four bytes are its next one and its size. */
export const FREE_BLOCK_BYTES_MIN = 4;

/** Where the first page of a file says how many bytes at the end of each page are reserved. */
export const RESERVED_AT = 20;
/**
 * In the file's header. With auto_vacuum the roots come before all other pages of trees; else 0.
 */
export const LAST_ROOT_AT = 52;

/** The smallest page size, without the reserved bytes. Source: the format. */
export const USABLE_BYTES_MIN = 480;

/** A column of this kind or above is a blob if the kind is even; two more for each byte. */
export const BLOB_KIND = 12;

/**
 * The bytes of a positive integer by the kind of its column: kind 9 is the number 1 by itself. An
 * id is never so large that it needs eight bytes.
 */
export const INTEGER_BYTES: readonly (number | undefined)[] = [
  undefined,
  1,
  2,
  3,
  4,
  6,
  undefined,
  undefined,
  undefined,
  0,
];

/** How much of a payload is stored in its cell. */
export class LocalSizes {
  /** The largest payload that fits entirely in its cell. */
  readonly whole: number;
  readonly #least: number;
  /** Payload bytes per overflow page. */
  readonly overflowBytes: number;

  /**
   * @param usableBytes the page size without the reserved bytes
   * @param whole if another one than in tables without a rowid
   */
  constructor(
    readonly usableBytes: number,
    whole = Math.floor(((usableBytes - 12) * 64) / 255) - 23,
  ) {
    this.whole = whole;
    this.#least = Math.floor(((usableBytes - 12) * 32) / 255) - 23;
    this.overflowBytes = usableBytes - OVERFLOW_HEADER_BYTES;
  }

  of(payloadBytes: number): number {
    if (payloadBytes <= this.whole) return payloadBytes;
    // Keep as much locally as leaves only full overflow pages, if that fits.
    const bytes = this.#least + ((payloadBytes - this.#least) % this.overflowBytes);
    return bytes <= this.whole ? bytes : this.#least;
  }
}

export function readUint16(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 8) | bytes[at + 1]!;
}

export function readUint32(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
  );
}

/** Where SQLite locks a file. Source: SQLite's os.h. */
const PENDING_BYTE = 0x4000_0000;

/** The page with that byte is never written, neither to the file nor to the WAL. */
export function lockPageOf(pageBytes: number): number {
  return Math.floor(PENDING_BYTE / pageBytes) + 1;
}

/** Pointer maps have an entry for each page up to the next map. Source: the format, 1.8. */
export const FIRST_MAP = 2;
export const MAP_ENTRY_BYTES = 5;

/** From one pointer map to the next, in pages. */
export function mapPeriodOf(usableBytes: number): number {
  return Math.floor(usableBytes / MAP_ENTRY_BYTES) + 1;
}
