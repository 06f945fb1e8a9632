/** Limits of the bolt file reader and writer, each with its unit and source. */

/** bbolt's `MaxKeySize`. */
export const KEY_BYTES_MAX = 32_768;
/** bbolt's `MaxValueSize`: 2^31 - 2. */
export const VALUE_BYTES_MAX = 2_147_483_646;
/** The smallest and largest page sizes that bbolt meets: a sector, and 64 KiB pages of ARM. */
export const PAGE_SIZE_MIN = 512;
export const PAGE_SIZE_MAX = 65_536;
/** The page size of a written file: what Linux on x86-64 uses. */
export const PAGE_SIZE_DEFAULT = 4_096;

/**
 * The most bytes of one page with its overflow. bbolt splits pages down to a few records, so a page
 * is little more than a record, and etcd's `--max-request-bytes` keeps those to a few MiB.
 */
export const PAGE_BYTES_MAX = 512 * 1024 * 1024;
/** Pages of one file, 4 TiB at 4 KiB each: readers keep one bit a page, 128 MiB at the most. */
export const PAGES_MAX = 2 ** 30;
/** Levels of one tree, root to leaf. Two keys a branch reach 2^64 pages within it. */
export const TREE_LEVELS_MAX = 64;
/** Top-level buckets of one file: etcd has ten. */
export const BUCKETS_MAX = 4_096;
/** Problems that a check lists before it stops: the first ones tell the story. */
export const PROBLEMS_MAX = 1_000;

/**
 * Children of a branch that are asked for together, by their likely length; two groups at a time.
 */
export const READ_GROUP_BYTES = 2 * 1024 * 1024;
/** The same in pages. Source: as many as fill those bytes at the usual page size. */
export const READ_GROUP_PAGES_MAX = 512;
/** The reads of a group. Each takes a turn in the thread pool, which delays WAL writes. */
export const READ_GROUP_RUNS_MAX = 64;
/**
 * Between two pages that are fetched by one read. Source: a read costs about as much as copying
 * these.
 */
export const READ_GAP_BYTES_MAX = 32 * 1024;
/** A longer page is read when it is its turn, so that memory holds no group of them. */
export const READ_AHEAD_PAGE_BYTES_MAX = 256 * 1024;

/** One chunk of a written file, unless a single page is larger. */
export const CHUNK_BYTES_DEFAULT = 1024 * 1024;

/**
 * The fraction of a leaf's pages that may stay empty. A smaller value gives a leaf more pages, up
 * to 32 besides those of its last record; etcd rewrites a whole leaf when it deletes from it.
 */
export const LEAF_EMPTY_SHARE_MAX = 1 / 32;
/** Records of less than this are written by way of a second scan or a file, which costs nothing. */
export const BOUND_WORTH_BYTES = 16 * 1024 * 1024;
