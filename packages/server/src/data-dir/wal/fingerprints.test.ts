import { createHash } from "node:crypto";
import { MemoryFileSystem, utf8 } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { confStateOf } from "../../replication/consensus/open-raft-node.ts";
import { compareFingerprints, type SharedHistory } from "./fingerprints.ts";
import { Wal } from "./wal.ts";

function entry(term: number, text: string): Entry {
  return { index: 1, term, type: EntryType.Normal, data: utf8(text) };
}

function append(wal: Wal, entries: readonly Entry[], commit: number): Promise<void> {
  return wal.append({ term: 5, vote: 0n, commit }, entries, { sync: true });
}

/** Compares the WAL that `write` makes with one that has committed "ours" as entry 1 of term 3. */
async function compare(write: (wal: Wal) => Promise<void>): Promise<SharedHistory> {
  const place = { fs: new MemoryFileSystem(), directory: "/wal" };
  const wal = await Wal.create({ ...place, metadata: { memberId: 1n, clusterId: 9n } });
  await write(wal);
  await wal.close();
  const hash = createHash("sha256").update("ours").digest("hex").slice(0, 32);
  return compareFingerprints(place, [{ index: 1, term: 3, hash }]);
}

test.each([
  ["the same entry", entry(3, "ours"), 0, "same"],
  ["other data in the same term", entry(3, "theirs"), 0, "other"],
  ["a committed entry of another term", entry(2, "theirs"), 1, "other"],
  ["an uncommitted entry of another term", entry(2, "theirs"), 0, "unknown"],
])("a WAL with %s", async (_, own, commit, history) => {
  expect(await compare((wal) => append(wal, [own], commit))).toBe(history);
});

test("an entry that a later leader has replaced gives no fingerprint", async () => {
  const history = await compare(async (wal) => {
    await append(wal, [entry(2, "theirs")], 0);
    await append(wal, [entry(3, "ours")], 1);
  });
  expect(history).toBe("same");
});

test("an entry that a leader's snapshot has replaced gives no fingerprint", async () => {
  const history = await compare(async (wal) => {
    await append(wal, [entry(2, "theirs")], 0);
    await wal.saveSnapshot({ index: 7, term: 3, confState: confStateOf([]) });
    await append(wal, [], 7);
  });
  expect(history).toBe("unknown");
});
