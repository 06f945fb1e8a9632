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
 * The page kinds of a table with a rowid. Only its leaves hold records, and there the rowid follows
 * the payload size. A branch cell is a child's page number (4) and that child's last rowid.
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

/**
 * A value stays within its leaf if it is this many bytes shorter than the page. Source: the format.
 */
export const LEAF_CELL_BYTES = 35;

/** The minimum size of a free block. It begins with the next block's offset and its own size. */
export const FREE_BLOCK_BYTES_MIN = 4;

/** The offset of the file header's count of reserved bytes at the end of each page. */
export const RESERVED_AT = 20;
/**
 * The offset of the file header's highest root page. With auto_vacuum, roots come before all other
 * tree pages; without it, the field is 0.
 */
export const LAST_ROOT_AT = 52;

/** The smallest page size, without the reserved bytes. Source: the format. */
export const USABLE_BYTES_MIN = 480;

/** Even column kinds from this one on are blobs of (kind - 12) / 2 bytes. */
export const BLOB_KIND = 12;

/**
 * The length of an integer column, by its kind. Kind 9 means the number 1 and takes no bytes. Ids
 * never need eight bytes.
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
  readonly usableBytes: number;

  /**
   * @param usableBytes the page size without the reserved bytes
   * @param whole the largest local payload. Default: that of a table without a rowid
   */
  constructor(usableBytes: number, whole = Math.floor(((usableBytes - 12) * 64) / 255) - 23) {
    this.usableBytes = usableBytes;
    this.whole = whole;
    this.#least = Math.floor(((usableBytes - 12) * 32) / 255) - 23;
    this.overflowBytes = usableBytes - OVERFLOW_HEADER_BYTES;
  }

  of(payloadBytes: number): number {
    if (payloadBytes <= this.whole) return payloadBytes;
    // SQLite keeps enough in the cell to make all overflow pages full, if that much fits.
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

/** The file offset that SQLite locks. Source: SQLite's os.h. */
const PENDING_BYTE = 0x4000_0000;

/**
 * The number of the page that holds `PENDING_BYTE`. SQLite never writes it, not even to the WAL.
 */
export function lockPageOf(pageBytes: number): number {
  return Math.floor(PENDING_BYTE / pageBytes) + 1;
}

/**
 * The page number of the first pointer map. Each map has an entry for every page up to the next
 * map. Source: the format, 1.8.
 */
export const FIRST_MAP = 2;
export const MAP_ENTRY_BYTES = 5;

/** The distance between two pointer maps, in pages. */
export function mapPeriodOf(usableBytes: number): number {
  return Math.floor(usableBytes / MAP_ENTRY_BYTES) + 1;
}
