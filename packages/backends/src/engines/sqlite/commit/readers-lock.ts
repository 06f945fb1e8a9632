interface FileRange {
  readonly start: number;
  readonly bytes: number;
}

/**
 * The byte range on which every open connection holds a shared lock. SQLite locks it exclusively to
 * find out whether a connection is the last. Source: SHARED_FIRST in SQLite's os.h.
 *
 * On macOS the library locks whole files only, which includes the range.
 */
export const READERS_LOCK: FileRange =
  process.platform === "darwin" ? { start: 0, bytes: 0 } : { start: 0x4000_0002, bytes: 510 };
