import { BackendError } from "../../../port/port.ts";
import { corruptPage } from "../../../shared/errors/corrupt-page.ts";
import type { Connection } from "../connection.ts";
import type { WalFrames } from "../format/wal-frames.ts";

/** The part of a connection that is needed to query the state of SQLite's WAL. */
export interface Asker {
  pragma(source: string): unknown;
}

/** What a read transaction sees. */
export interface Snapshot {
  /** WAL frames to read instead of pages of the file; 0 for none. */
  readonly frameCount: number;
  /** The WAL's header. */
  readonly header: Buffer;
  readonly pageBytes: number;
  readonly pageCount: number;
  /** The root pages by the names of tables. */
  readonly roots: ReadonlyMap<string, number>;
}

/**
 * Begins a read transaction and finds which part of SQLite's WAL it sees. SQLite reports only the
 * WAL's current frame count, so the count is read before and after:
 *
 *     header, frames, BEGIN and first read, frames, frames, header
 *
 * If count and header are unchanged, nothing was committed in between. The WAL only grows until it
 * restarts, and a restart first resets the count to 0 and then changes the header.
 *
 * If by then all frames have been checkpointed, only the file is read, because SQLite may restart
 * the WAL under such a transaction. Otherwise the transaction prevents a restart. In both cases
 * SQLite checkpoints no later frame until the transaction ends.
 *
 * The number of checkpointed frames is read twice. A restart resets it to 0 after the frame count,
 * so one result could come from between the two resets. That can't happen to both results without a
 * change in the frame count.
 *
 * @param reader the connection of the transaction
 * @param asker another connection: SQLite does not report the counts within a transaction
 * @throws BackendError "IO" if commits keep interfering
 */
export function beginSnapshot(reader: Connection, asker: Asker, wal: WalFrames): Snapshot {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const header = wal.header();
    const before = framesOf(asker);
    reader.exec("BEGIN");
    // A transaction takes its snapshot of the WAL at its first read.
    const tables = reader.prepare(TABLES).raw().all() as [string, number][];
    const after = framesOf(asker);
    const again = framesOf(asker);
    // SQLite returns -1 while another connection writes or rebuilds the index.
    const isStill = before.all >= 0 && before.all === after.all && before.all === again.all;
    if (isStill && wal.header().equals(header)) {
      const isInFile = Math.max(after.inFile, again.inFile) >= before.all;
      return {
        frameCount: isInFile ? 0 : before.all,
        header,
        pageBytes: reader.pragma("page_size", { simple: true }) as number,
        pageCount: reader.pragma("page_count", { simple: true }) as number,
        roots: rootsOf(reader.name, tables),
      };
    }
    reader.exec("COMMIT");
  }
  throw new BackendError("IO", `${reader.name}: can't open a view between two commits`);
}

/** One attempt takes less than a millisecond, and commits come one after the other. */
const ATTEMPTS_MAX = 1_000;

/** Views and triggers have no root. The casts force the types even in a corrupt schema. */
const TABLES =
  "SELECT CAST(name AS TEXT), CAST(rootpage AS INTEGER) FROM sqlite_schema WHERE rootpage <> 0";

function rootsOf(file: string, tables: readonly [string, number][]): Map<string, number> {
  // A table that has the pages of another, empty one would seem to have lost its records.
  if (new Set(tables.map(([, root]) => root)).size !== tables.length) {
    throw corruptPage(file, 1, "tables with the same root");
  }
  return new Map(tables);
}

/**
 * The WAL's frame count, and how many frames are checkpointed. NOOP checkpoints nothing. SQLite
 * before 3.51 does not know it, and would checkpoint some frames but return the same kind of
 * result.
 */
function framesOf(asker: Asker): { readonly all: number; readonly inFile: number } {
  const [row] = asker.pragma("wal_checkpoint(NOOP)") as [{ log: number; checkpointed: number }];
  return { all: row.log, inFile: row.checkpointed };
}
