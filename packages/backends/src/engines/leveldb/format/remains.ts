// Reads a damaged store without LevelDB. Logs are read up to their first broken commit, which leaves
// an older but whole state. Tables are read block by block, and a block with a wrong checksum as far
// as it can be parsed, since its records have checksums of their own.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { systemCode } from "@kvorum/base";
import type { Remains, Remnant } from "../../../port/fast-paths.js";
import type { Bucket } from "../../../port/port.js";
import { missingFile } from "../../../shared/errors/missing-file.js";
import { filesOf } from "../../../shared/os/directory.js";
import { GAP, remnantOf, requireDamage } from "../../../shared/remains/remnant.js";
import { storedRange } from "../key-codec.js";
import { Levels } from "./levels.js";
import { LogCursor, type LoggedVersion, readLogs } from "./log-cursor.js";
import { fileNumber } from "./manifest.js";
import { readLiveFiles } from "./read-live-files.js";
import { type RecordCursor, RecordMerge, type StoredRange } from "./record-cursor.js";
import { blocksIn, TableCursor } from "./table-cursor.js";
import { TableFiles } from "./table-files.js";
import { type IndexEntry, type OpenTable, SUFFIX_BYTES } from "./table-format.js";
import { readLog } from "./verify-logs.js";
import type { LiveFiles } from "./version-edit.js";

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
  function* read(bucket: Bucket): Iterable<Remnant> {
    const range = storedRange(bucket, {});
    const gaps: Remnant[] = [];
    const runs = levels.runs(range).map((run) => {
      const tables = run.map(({ number }) => files.table(number));
      return new VersionCursor(versionsIn(tables, range, () => gaps.push(GAP)));
    });
    const merge = new RecordMerge(directory, [new LogCursor(logged), ...runs], range);
    for (let found = merge.next(); found !== undefined; found = merge.next()) {
      yield* gaps.splice(0);
      const { key, values: stored } = versionAt(found);
      yield remnantOf({ file: directory, bucket, key: key.subarray(1), stored });
    }
    yield* gaps;
  }
  return { read, close: () => files.close() };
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

function* versionsIn(
  tables: readonly OpenTable[],
  range: StoredRange,
  onGap: () => void,
): Generator<Version, void> {
  let last: Buffer = Buffer.alloc(0);
  for (const table of tables) {
    let blocks: readonly IndexEntry[] = [];
    try {
      blocks = blocksIn(table.parts!.data, range);
    } catch (error) {
      if (systemCode(error) !== "ENOENT") requireDamage(error);
      onGap();
    }
    for (const block of blocks) {
      const { versions, isWhole } = readBlock(table, block, range);
      for (const version of versions) {
        const { key } = version;
        const isInOrder =
          key.compare(last) >= 0 && key.compare(block.key.subarray(0, -SUFFIX_BYTES)) <= 0;
        if (!isInOrder) onGap();
        else {
          last = key;
          yield version;
        }
      }
      if (!isWhole) onGap();
    }
  }
}

function readBlock({ file, descriptor }: OpenTable, block: IndexEntry, range: StoredRange) {
  const table = { file, descriptor, parts: { meta: [], data: [block] } };
  const cursor = new TableCursor([table], range);
  cursor.skipsChecksums = true;
  const versions: Version[] = [];
  try {
    while (cursor.advance()) versions.push(versionAt(cursor));
    return { versions, isWhole: true };
  } catch (error) {
    // Corrupt lengths and offsets lead outside the block.
    if (!(error instanceof RangeError)) requireDamage(error);
    return { versions, isWhole: false };
  }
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
