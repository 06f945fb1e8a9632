// How etcd reads a WAL and its .snap files, which is not how Kvorum does. Source: ValidSnapshotEntries,
// ReadAll and recoverSnapshot of 3.6.18 and 3.7.5. way-back.slow.test.ts asks the real ones.
import { WireReader } from "@kvorum/api";
import { assert, type FileSystem } from "@kvorum/base";
import type { Entry } from "@kvorum/raft";
import { decodeEntry } from "../../../data-dir/codec/decode-entry.ts";
import type { DataDirPaths } from "../../../data-dir/data-dir-paths.ts";
import { SnapStore } from "../../../data-dir/snap-files/snap-store.ts";
import { listSegments } from "../../../data-dir/wal/read-wal.ts";
import {
  decodeHardState,
  decodeMetadata,
  decodeWalSnapshot,
  EMPTY_HARD_STATE,
  RecordType,
  type WalRecord,
} from "../../../data-dir/wal/records.ts";
import { scanSegments } from "../../../data-dir/wal/scan.ts";
import type { SegmentName } from "../../../data-dir/wal/segment-name.ts";

/** The Raft log that etcd starts with. Throws where etcd would exit, or 3.6 and 3.7 would differ. */
export async function readAsEtcd(fs: FileSystem, paths: DataDirPaths) {
  const directory = paths.walDirectory;
  const read = async (segments: readonly SegmentName[]) => {
    const records: WalRecord[] = [];
    await scanSegments({ fs, directory, segments, onRecord: (record) => records.push(record) });
    return (type: RecordType) => records.filter((r) => r.type === type).map(({ data }) => data);
  };
  const segments = await listSegments(fs, directory);
  const all = await read(segments);
  const hardState = all(RecordType.State).map(decodeHardState).at(-1) ?? EMPTY_HARD_STATE;
  const recorded = all(RecordType.Snapshot).map(decodeWalSnapshot);
  const valid = recorded.filter(({ index }) => index <= hardState.commit);
  const snapshot = valid.at(-1)!;
  const { found } = await new SnapStore({ fs, directory: paths.snapDirectory }).loadNewest(valid);
  assert((found?.snapshot.metadata.index ?? 0) === snapshot.index, "etcd 3.6 and 3.7 begin alike");
  const first = segments.findLastIndex(({ index }) => index <= snapshot.index);
  assert(first >= 0, "a segment's name matches the snapshot");
  const entries: Entry[] = [];
  for (const data of (await read(segments.slice(first)))(RecordType.Entry)) {
    const entry = decodeEntry(new WireReader(data));
    if (entry.index <= snapshot.index) continue;
    const offset = entry.index - snapshot.index - 1;
    assert(offset <= entries.length, `no entry is missing before ${entry.index}`);
    entries.splice(offset, entries.length, entry);
  }
  return { metadata: decodeMetadata(all(RecordType.Metadata)[0]!), hardState, snapshot, entries };
}
