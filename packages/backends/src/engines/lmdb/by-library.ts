import { existsSync } from "node:fs";
import { compareBytes } from "@kvorum/base";
import { open as openFile } from "@kvorum/base/node";
import { defineEngine } from "../../define/define-engine.ts";
import type { StoredEntry, StoredRange } from "../../define/definition.ts";
import { BackendError, BUCKETS, type Bucket, type Op } from "../../port/port.ts";
import {
  CHECKSUM_BYTES,
  corruptRecord,
  unseal,
  writeSealed,
} from "../../shared/checksum/record-checksum.ts";
import { VALUE_SETTINGS } from "../../shared/compression/value-encoding.ts";
import { explainWrite } from "../../shared/os/write-error.ts";
import { yieldToEvents } from "../../shared/scan/scan-batch.ts";
import { startCommits } from "./commit/start-commits.ts";
import { countersOf } from "./counters.ts";
import {
  copyFile,
  currentDataFile,
  removeData,
  removeOlderData,
  requireSpaceForLock,
} from "./data-file.ts";
import { openCopy } from "./defragment/defragment.ts";
import {
  type Environment,
  openEnvironment,
  openUnsyncedEnvironment,
  statOf,
} from "./environment.ts";
import { storedRange } from "./format/file-view.ts";
import { versionOfFile } from "./format/page-format.ts";
import { headOf, isLongKey, splitLong, storedKey } from "./key-codec.ts";
import { LMDB_DELETED_BYTES_MAX } from "./limits.ts";

/** The engine behind `reader=library`: the same stores, read and written by LMDB alone. */
export const engine = defineEngine({
  name: "lmdb",
  // Declared here as the engine's own setting, because its thread reseals the values.
  settings: VALUE_SETTINGS,
  deletedBytesMax: LMDB_DELETED_BYTES_MAX,
  costlyCommits: true,
  async open({ directory, settings: { values } }) {
    const file = await currentDataFile(directory);
    if (existsSync(file)) await checkVersion(directory, file);
    await removeOlderData(directory);
    await requireSpaceForLock(file);
    let current = openEnvironment(file, { isScanned: true });
    const commits = startCommits({ file, values, isKnownForm: false });
    return {
      get(bucket, key) {
        const stored = current.tables[bucket].getBinary(storedKey(key));
        return stored && isLongKey(key) ? longEntry(current, bucket, stored)[1] : stored;
      },
      scan: (bucket, range) => scan(current, bucket, range),
      async write(ops) {
        try {
          await commits.commit(ops.map(unsealed));
        } catch (error) {
          const bytes = ops.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
          throw await explainWrite(error, { file: current.file, directory, bytes });
        }
        current.root.resetReadTxn();
      },
      stat: () => statOf(current),
      counters: () => countersOf(current),
      async compact() {
        const old = current;
        await copyRecords(old, copyFile(directory));
        current = await openCopy(directory, old);
        await commits.ask({ kind: "move", file: current.file });
        await old.root.close();
        await removeData(old.file);
      },
      async close() {
        await commits.close();
        await current.root.close();
      },
    };
  },
});

/**
 * Checks the file's data format version, since LMDB crashes on opening a file that it can't read.
 * It learns LMDB's version by creating a new file.
 * @throws BackendError "ENGINE"
 */
async function checkVersion(directory: string, file: string): Promise<void> {
  const path = copyFile(directory);
  await openUnsyncedEnvironment(path).root.close();
  const [found, known] = [versionOfFile(file), versionOfFile(path)];
  await removeData(path);
  if (found === known) return;
  throw new BackendError("ENGINE", `${file}: version ${found}, where LMDB has ${known}`);
}

/** Keys that share a long head stand in the order of their hashes, and are sorted here. */
function* scan(environment: Environment, bucket: Bucket, range: StoredRange) {
  const stored = storedRange(range);
  if (stored === undefined) return;
  let group: StoredEntry[] = [];
  for (const { key, value } of environment.tables[bucket].getRange(stored)) {
    const isLong = isLongKey(key);
    if (group.length > 0 && !(isLong && headOf(key).equals(headOf(group[0]![0])))) {
      yield* inOrder(group, range);
      group = [];
    }
    if (isLong) group.push(longEntry(environment, bucket, value));
    else yield [key, value] as const;
  }
  yield* inOrder(group, range);
}

function inOrder(group: readonly StoredEntry[], { start, end }: StoredRange): StoredEntry[] {
  return group
    .filter(([key]) => start.compare(key) <= 0 && end.compare(key) > 0)
    .sort(([left], [right]) => compareBytes(left, right));
}

/** The record as it was written: LMDB has the full key in the value, and a checksum of both. */
function longEntry({ file }: Environment, bucket: Bucket, stored: Uint8Array): StoredEntry {
  const found = splitLong(stored)?.key ?? stored;
  const record = splitLong(unseal({ bucket, key: found, stored, file }));
  if (record === undefined) throw corruptRecord(file, bucket, found);
  const sealed = Buffer.allocUnsafe(record.value.length + CHECKSUM_BYTES);
  writeSealed(sealed, 0, { bucket, ...record });
  return [record.key, sealed];
}

/** The thread that commits makes the checksums. */
function unsealed({ bucket, key, value }: Op): Op {
  return { bucket, key, value: value?.subarray(0, -CHECKSUM_BYTES) };
}

/**
 * One by one, because a store that lmdb-js has compacted with `backup` may end the process in a
 * later commit (kriszyp/lmdb-js#198).
 */
async function copyRecords(from: Environment, path: string): Promise<void> {
  await removeData(path);
  const { root, tables } = openUnsyncedEnvironment(path);
  for (const bucket of BUCKETS) {
    let range: { readonly start?: Buffer; readonly exclusiveStart?: boolean } = {};
    for (;;) {
      const records = firstRecords(from.tables[bucket].getRange(range));
      if (records.length === 0) break;
      root.transactionSync(() => {
        for (const { key, value } of records) void tables[bucket].put(key, value);
      });
      range = { start: records.at(-1)!.key, exclusiveStart: true };
      await yieldToEvents();
    }
  }
  await root.close();
  const file = await openFile(path, "r+");
  await file.datasync().finally(() => file.close());
}

/** What is copied without a pause: some milliseconds of work. */
const COPIED_AT_ONCE = { records: 1_000, bytes: 4 * 1024 * 1024 };

function firstRecords<Entry extends { readonly value: Uint8Array }>(all: Iterable<Entry>): Entry[] {
  const records: Entry[] = [];
  let bytes = 0;
  for (const record of all) {
    records.push(record);
    bytes += record.value.length;
    if (records.length === COPIED_AT_ONCE.records || bytes >= COPIED_AT_ONCE.bytes) break;
  }
  return records;
}
