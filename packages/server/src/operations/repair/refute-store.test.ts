import { historypb } from "@kvorum/api";
import type { Bucket } from "@kvorum/backends";
import { MemoryFileSystem, utf8 } from "@kvorum/base";
import { encodeKeyValue, encodeRevisionKey } from "@kvorum/mvcc";
import { EntryType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { Wal } from "../../data-dir/wal/wal.ts";
import { MemberWal } from "./member-wal.ts";
import { readUnproven, refuteStore } from "./refute-store.ts";

/** Term 2 has begun at entry 1 and revision 1. Its entries are empty, and 3 is not committed. */
async function refute(position: { index: number; term: number }, key: string) {
  const fs = new MemoryFileSystem();
  const dataDir = dataDirPaths("/data");
  await fs.makeDirectory(dataDir.snapDirectory);
  const metadata = { memberId: 1n, clusterId: 1n };
  const log = await Wal.create({ fs, directory: dataDir.walDirectory, metadata });
  const data = new Uint8Array(0);
  const entries = [1, 2, 3].map((index) => ({ type: EntryType.Normal, term: 2, index, data }));
  await log.append({ term: 2, vote: 1n, commit: 2 }, entries, { sync: true });
  await log.close();
  const wal = await MemberWal.read({ fs, dataDir });
  const recorded = historypb.History.fromPartial({ epochs: [{ term: 2, first: 1, revision: 1 }] });
  const fields = { createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  const record = encodeKeyValue({ ...fields, key: utf8(key), value: data });
  async function* scan(bucket: Bucket) {
    if (bucket === "key") yield { keys: [encodeRevisionKey(2, 0)], values: [record] };
  }
  const store = { ...(await readUnproven({ scan })), position };
  return refuteStore({ fs, dataDir }, store, { wal, recorded });
}

test("a store is refuted by a put that the WAL lacks, and by a committed entry's term", async () => {
  expect(await refute({ index: 3, term: 2 }, "a")).toMatch(/no entry up to its index 3/);
  expect(await refute({ index: 2, term: 3 }, "a")).toMatch(/differ since entry 2/);
});

test("but not by uncommitted entries that a later leader has replaced", async () => {
  expect(await refute({ index: 3, term: 3 }, "a")).toBeUndefined();
});

test("nor by the record that has raised its revision, which no put writes", async () => {
  expect(await refute({ index: 3, term: 2 }, "")).toBeUndefined();
});
