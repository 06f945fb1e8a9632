// Reads a damaged store without LevelDB. Logs are read up to their first broken commit, which leaves
// an older but whole state. Tables are read block by block, and a block with a wrong checksum as far
// as it can be parsed, since its records have checksums of their own.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Remains, Remnant } from "../../../port/fast-paths.ts";
import { BackendError, type Bucket } from "../../../port/port.ts";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { isConsistentIndex } from "../../../shared/digest/store-digest.ts";
import { missingFile } from "../../../shared/errors/missing-file.ts";
import { filesOf } from "../../../shared/os/directory.ts";
import { decideByDigest, type Trusts } from "../../../shared/remains/decide-by-digest.ts";
import { GAP, remnantOf, unlessDamaged } from "../../../shared/remains/remnant.ts";
import { FIRST_KEY, LAST_KEY, storedRange } from "../key-codec.ts";
import { Levels } from "./levels.ts";
import { LogCursor, type LoggedVersion, readLogs } from "./log-cursor.ts";
import { fileNumber } from "./manifest.ts";
import { readLiveFiles } from "./read-live-files.ts";
import { type RecordCursor, RecordMerge } from "./record-cursor.ts";
import { blocksIn, TableCursor } from "./table-cursor.ts";
import { TableFiles } from "./table-files.ts";
import { type IndexEntry, type OpenTable, SUFFIX_BYTES } from "./table-format.ts";
import { readLog } from "./verify-logs.ts";
import type { LiveFiles, LiveTable } from "./version-edit.ts";

/**
 * Opens a corrupt store for salvage.
 * @throws BackendError "CORRUPT" if its manifest is corrupt
 */
export async function openRemains(directory: string): Promise<Remains> {
  const live = await readLiveFiles(directory);
  if (live === undefined) throw missingFile(join(directory, "CURRENT"));
  const logged = await readIntactCommits(directory, live);
  const levels = new Levels(live.tables.values());
  const files = new TableFiles(directory);
  function* read(bucket: Bucket, trusts: Trusts): Iterable<Remnant> {
    const range = storedRange(bucket, {});
    const holes: Hole[] = [];
    const runs = levels.runs(range).map((tables, i) => {
      const onHole = (hole: Omit<Hole, "run">) => holes.push({ ...hole, run: i + 1 });
      return new VersionCursor(versionsIn(tables, { files, bucket, trusts, onHole }));
    });
    const cursors: RecordCursor[] = [new LogCursor(logged), ...runs];
    const merge = new RecordMerge(directory, cursors, range);
    for (let found = merge.next(); found !== undefined; found = merge.next()) {
      const { key, values: stored } = versionAt(found);
      const begun = holes.filter(({ start }) => start.compare(key) <= 0);
      for (const hole of begun) {
        yield* [GAP, ...hole.damaged.splice(0)];
        if (hole.end.compare(key) < 0) holes.splice(holes.indexOf(hole), 1);
      }
      const record = { file: directory, bucket, key: key.subarray(1), stored };
      // An outdated applied index would make the salvage apply entries twice.
      const run = cursors.indexOf(found);
      const mayBeOutdated = begun.some((hole) => hole.run < run && key.compare(hole.end) <= 0);
      if (!(mayBeOutdated && isPosition(bucket, record.key)) || trusts()) yield remnantOf(record);
    }
    for (const hole of holes) yield* [GAP, ...hole.damaged];
  }
  return { read: decideByDigest(read), close: () => files.close() };
}

function isPosition(bucket: Bucket, key: Buffer): boolean {
  return isConsistentIndex(bucket, key) || (bucket === "meta" && key.toString() === "term");
}

/** The changes of the commits that continue the tables without a gap. */
async function readIntactCommits(directory: string, live: LiveFiles): Promise<LoggedVersion[]> {
  const files = (await filesOf(directory, [".log"]))
    .filter((file) => fileNumber(file) >= live.firstLog || fileNumber(file) === live.previousLog)
    .sort((left, right) => fileNumber(left) - fileNumber(right));
  const logs = [];
  let known = live.lastSequence;
  for (const file of files) {
    const log = readLog(file, await readFile(file));
    if (log.firstSequence > known + 1) break;
    logs.push(log);
    known = Math.max(known, log.lastSequence);
  }
  return readLogs(logs);
}

type Version = Pick<RecordCursor, "key" | "sequence" | "isPut" | "values">;

/**
 * A corrupt block or table, with the stored keys that it may have held, both inclusive. It may have
 * replaced or deleted any record of an older run in that range.
 */
interface Hole {
  readonly start: Buffer;
  readonly end: Buffer;
  /** The position of its run among all runs, of which the newest is first. */
  readonly run: number;
  /** Its records with a wrong checksum that have not been reported yet. */
  readonly damaged: Remnant[];
}

interface RunOptions {
  readonly files: TableFiles;
  readonly bucket: Bucket;
  readonly trusts: Trusts;
  readonly onHole: (hole: Omit<Hole, "run">) => void;
}

function* versionsIn(run: readonly LiveTable[], options: RunOptions): Generator<Version, void> {
  const { files, bucket, trusts, onHole } = options;
  const range = storedRange(bucket, {});
  for (const { number, smallest, largest } of run) {
    const table = files.table(number);
    const blocks = existsSync(table.file) ? indexOf(table) : undefined;
    if (blocks === undefined) onHole({ start: smallest, end: largest, damaged: [] });
    let start = smallest;
    for (const block of blocksIn(blocks ?? [], range)) {
      const end = block.key.subarray(0, -SUFFIX_BYTES);
      const intact: Version[] = [];
      if (readBlock(table, block, { into: intact, skipsChecksums: false })) yield* intact;
      else {
        const versions: Version[] = [];
        readBlock(table, block, { into: versions, skipsChecksums: true });
        const { kept, damaged } = sift(versions, { file: table.file, bucket, start, end, trusts });
        onHole({ start, end, damaged });
        yield* kept;
      }
      start = end;
    }
  }
}

/** A footer of another format counts as corrupt: the store's own LevelDB has listed this table. */
function indexOf(table: OpenTable): readonly IndexEntry[] | undefined {
  try {
    return unlessDamaged(() => table.parts!.data);
  } catch (error) {
    if (error instanceof BackendError && error.code === "ENGINE") return undefined;
    throw error;
  }
}

/** Appends a block's versions as far as they can be parsed. @returns whether that was all of them */
function readBlock(
  { file, descriptor }: OpenTable,
  block: IndexEntry,
  { into, skipsChecksums }: { readonly into: Version[]; readonly skipsChecksums: boolean },
): boolean {
  const table = { file, descriptor, parts: { meta: [], data: [block] } };
  const cursor = new TableCursor([table], { gte: FIRST_KEY, lt: LAST_KEY });
  cursor.skipsChecksums = skipsChecksums;
  const readAll = (): boolean => {
    while (cursor.advance()) {
      cursor.check();
      into.push(versionAt(cursor));
    }
    return true;
  };
  return unlessDamaged(readAll) ?? false;
}

/**
 * Sorts out the versions of a corrupt block. The key of a damaged put may be wrong, so that put
 * must not replace an intact record. Nor must a deletion, which has no checksum of its own.
 */
function sift(
  versions: readonly Version[],
  place: Pick<RunOptions, "bucket" | "trusts"> & Pick<Hole, "start" | "end"> & { file: string },
) {
  const { file, bucket, start, end, trusts } = place;
  const kept: Version[] = [];
  const damaged: Remnant[] = [];
  for (const version of versions) {
    const { key, isPut, values: stored } = version;
    if (key[0] !== BUCKET_IDS[bucket]) continue;
    const remnant = isPut ? remnantOf({ file, bucket, key: key.subarray(1), stored }) : GAP;
    const isInPlace = key.compare(kept.at(-1)?.key ?? start) >= 0 && key.compare(end) <= 0;
    if (isInPlace && (remnant.kind === "record" || trusts())) kept.push(version);
    else if (remnant.kind === "damaged") damaged.push(remnant);
  }
  return { kept, damaged };
}

/** Copies the version at the cursor. */
function versionAt(cursor: RecordCursor): Version {
  const { key, keyLength, sequence, isPut, values, valueStart, valueEnd } = cursor;
  return {
    key: Buffer.from(key.subarray(0, keyLength)),
    sequence,
    isPut,
    values: Buffer.from(values.subarray(valueStart, valueEnd)),
  };
}

class VersionCursor implements RecordCursor {
  key: Buffer = Buffer.alloc(0);
  keyLength = 0;
  sequence = 0;
  isPut = false;
  values: Buffer = Buffer.alloc(0);
  readonly valueStart = 0;
  valueEnd = 0;
  readonly #versions: Iterator<Version, void>;

  constructor(versions: Iterator<Version, void>) {
    this.#versions = versions;
  }

  advance(): boolean {
    const { done, value } = this.#versions.next();
    if (done) return false;
    Object.assign(this, value, { keyLength: value.key.length, valueEnd: value.values.length });
    return true;
  }

  /** Does nothing. If a corrupt key or deletion hides a record, the store's digest reveals that. */
  check(): void {}
}
