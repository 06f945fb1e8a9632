import { MemoryFileSystem } from "@kvorum/base";
import { expect, test } from "vitest";
import { confStateOf } from "../consensus/open-raft-node.js";
import type { DonorOffer } from "../peer/codec/repair-codec.js";
import { dataDirPaths } from "../storage/data-dir-paths.js";
import { FOUNDING_TERM } from "../storage/wal/records.js";
import { Wal } from "../storage/wal/wal.js";
import { checkHistory } from "./donors.js";
import { MemberWal } from "./member-wal.js";

const UNPROVEN: DonorOffer = {
  kind: "offer",
  donor: 2n,
  index: 200,
  term: 4,
  sizeBytes: 0,
  history: "unknown",
  leader: 2n,
};

/** A WAL whose log ends with a leader's snapshot, after an earlier one in `firstTerm`. */
async function walWithSnapshots(firstTerm: number): Promise<MemberWal> {
  const fs = new MemoryFileSystem();
  const dataDir = dataDirPaths("/data");
  await fs.makeDirectory(dataDir.snapDirectory);
  const metadata = { memberId: 1n, clusterId: 9n };
  const wal = await Wal.create({ fs, directory: dataDir.walDirectory, metadata });
  const confState = confStateOf([1n, 2n, 3n].map((id) => ({ id, isLearner: false })));
  for (const { index, term } of [
    { index: 3, term: firstTerm },
    { index: 100, term: 3 },
  ]) {
    await wal.saveSnapshot({ index, term, confState });
    await wal.append({ term, vote: 0n, commit: index }, [], { sync: true });
  }
  await wal.close();
  return MemberWal.read({ fs, dataDir });
}

test("a restored member takes no unproven store, even after a leader's snapshot", async () => {
  const wal = await walWithSnapshots(FOUNDING_TERM);
  expect(wal.base.index).toBe(100);
  expect(() => checkHistory(wal, UNPROVEN, "beyond")).toThrow("may be from before the restore");
});

test("any other member takes an unproven store beyond its log if the donor has a leader", async () => {
  const wal = await walWithSnapshots(2);
  expect(() => checkHistory(wal, UNPROVEN, "beyond")).not.toThrow();
  expect(() => checkHistory(wal, { ...UNPROVEN, leader: 0n }, "beyond")).toThrow("has no leader");
});
