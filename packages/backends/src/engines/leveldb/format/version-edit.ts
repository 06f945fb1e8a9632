import { asBuffer } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";
import { readVarint } from "./varint.ts";

/** The files that LevelDB uses; others in the directory are leftovers that it removes. */
export interface LiveFiles {
  /** The live tables by their number. */
  readonly tables: ReadonlyMap<number, LiveTable>;
  /**
   * The number of the oldest log that LevelDB replays, apart from the "previous log" of the
   * manifest.
   */
  readonly firstLog: number;
  readonly previousLog: number;
  /** The highest sequence number that the tables may hold. Each change gets the next number. */
  readonly lastSequence: number;
}

/** `LiveFiles` while the records of a manifest are applied to it. */
export interface ChangingFiles extends LiveFiles {
  readonly tables: Map<number, LiveTable>;
  firstLog: number;
  previousLog: number;
  lastSequence: number;
}

export interface LiveTable {
  readonly number: number;
  /** Tables of level 0 may overlap, those of any other level don't. */
  readonly level: number;
  readonly sizeBytes: number;
  /** The first and the last key. */
  readonly smallest: Buffer;
  readonly largest: Buffer;
}

/** Restores the Buffer keys of a table received from another thread. */
export function withBuffers(table: LiveTable): LiveTable {
  return { ...table, smallest: asBuffer(table.smallest), largest: asBuffer(table.largest) };
}

/** LevelDB's default comparator, which orders keys bytewise. */
const COMPARATOR = "leveldb.BytewiseComparator";

/**
 * Applies one record of a manifest.
 *
 *     edit = fields: tag (varint) | 1 comparator, 5 level and key, 2 first log, 3 next file,
 *       4 last sequence, 9 previous log, 6 level and removed table,
 *       7 level, added table, size, first key and last key
 *
 * Source: LevelDB, db/version_edit.cc.
 * @param manifest the file to name
 * @throws BackendError "ENGINE" when another LevelDB wrote it
 */
export function applyEdit(edit: Buffer, live: ChangingFiles, manifest: string): void {
  let at = 0;
  const number = (): number => {
    const { value, next } = readVarint(edit, at);
    at = next;
    return value;
  };
  const bytes = (): Buffer => {
    const length = number();
    at += length;
    return edit.subarray(at - length, at);
  };
  // Strip the key's kind and sequence number. Copying releases the manifest's buffer.
  const key = (): Buffer => Buffer.from(bytes().subarray(0, -8));
  while (at < edit.length) {
    const tag = number();
    switch (tag) {
      case 1: {
        const comparator = bytes().toString("latin1");
        if (comparator === COMPARATOR) break;
        throw unknownFormat(manifest, `the order of keys is ${JSON.stringify(comparator)}`);
      }
      case 2:
        live.firstLog = number();
        break;
      case 3:
        number();
        break;
      case 4:
        live.lastSequence = number();
        break;
      case 5:
        number();
        bytes();
        break;
      case 6:
        number();
        live.tables.delete(number());
        break;
      case 7: {
        const level = number();
        const table = number();
        const sizeBytes = number();
        const smallest = key();
        live.tables.set(table, { number: table, level, sizeBytes, smallest, largest: key() });
        break;
      }
      case 9:
        live.previousLog = number();
        break;
      default:
        throw unknownFormat(manifest, `a record has a field ${tag}`);
    }
  }
}

/**
 * The error for a file that matches its checksum but can't be parsed. Its data is intact, and needs
 * another version of LevelDB.
 * @param what for example "a block has compression 2"
 */
export function unknownFormat(file: string, what: string): BackendError {
  return new BackendError(
    "ENGINE",
    `${file}: ${what}, which the LevelDB in the package classic-level can't read; ` +
      "start with the release that wrote it, save a snapshot there and restore it here. " +
      "One member of several is removed and added again instead",
  );
}
