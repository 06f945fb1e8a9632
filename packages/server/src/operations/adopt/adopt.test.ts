import { createMemoryEngine, type FileLocks } from "@kvorum/backends";
import { type FileSystem, utf8 } from "@kvorum/base";
import { ConfChangeType, EntryType } from "@kvorum/raft";
import { describe, expect, test } from "vitest";
import { openDisk } from "../../boot/open-disk.ts";
import { bootOptions } from "../../boot/testing/boot-options.ts";
import { MessageWriter } from "../../data-dir/codec/message-writer.ts";
import { hasEtcdDatabase } from "../../data-dir/foreign-data.ts";
import { encodeSnapFile } from "../../data-dir/snap-files/snap-file.ts";
import { snapName } from "../../data-dir/snap-files/snap-store.ts";
import { receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";
import { readValidSnapshots } from "../../data-dir/wal/read-wal.ts";
import { makeEntries, SYNC } from "../../data-dir/wal/test-support.ts";
import { Wal } from "../../data-dir/wal/wal.ts";
import { confStateOf } from "../../replication/consensus/open-raft-node.ts";
import { fileEngine } from "../convert/testing/file-engine.ts";
import type { AdoptOptions } from "./adopt-data-dir.ts";
import { finishReturn } from "./convert-to-etcd.ts";
import {
  changeEntry,
  DATABASE,
  type DirectoryContent,
  etcdDirectory,
  filesOf,
  memberOf,
  PATHS,
  requestEntry,
  SNAPSHOT_INDEX,
  TERM,
  writeDatabase,
} from "./testing/etcd-directory.ts";
import {
  adopt,
  adopted,
  COMMON,
  etcdFinds,
  goBack,
  kvorumFinds,
  NO_LOCK,
  ownFiles,
  recordsIn,
  withReceived,
} from "./testing/starts.ts";

const KEPT = "/data/member/etcd-backup.db";

const expected = await etcdFinds(await etcdDirectory());

test("the member is the same, with the entries that its database lacks", async () => {
  const fs = await etcdDirectory();
  const database = await fs.readFile(DATABASE);
  expect(await adopt(fs, { scope: "reversible" })).toMatchObject({
    records: 21,
    clusterVersion: "3.6.0",
    kept: { path: KEPT, index: 15 },
  });
  expect(await ownFiles(fs)).toEqual(["db-000000000000000fc0", "engine.json"]);
  expect(await fs.readFile(KEPT)).toEqual(database);
  expect(expected).toMatchObject({ memberId: 1n, clusterId: 77n, vote: 3n, lastIndex: 20 });
  expect(await kvorumFinds(fs)).toEqual(expected);
  expect(await etcdFinds(fs)).toEqual(expected);
  expect(await ownFiles(fs)).toEqual([]);
  expect(await kvorumFinds(fs), "adopted again").toEqual(expected);
});

test("a leader's snapshot that etcd has not installed yet is the database", async () => {
  const fs = await withReceived();
  const records = await recordsIn(fs, receivedDatabasePath(PATHS, 30));
  expect(await kvorumFinds(fs)).toMatchObject({ records, lastIndex: 30 });
  expect(await recordsIn(fs, KEPT)).toEqual(records);
});

describe("refused, with the directory unchanged:", () => {
  async function refusal(fs: FileSystem, given: Partial<AdoptOptions> = {}): Promise<string> {
    const before = await filesOf(fs);
    const [outcome] = await Promise.allSettled([adopt(fs, given)]);
    if (outcome.status === "fulfilled") return "no refusal";
    expect(await filesOf(fs)).toEqual(before);
    return outcome.reason.message;
  }

  const { AddNode, AddLearnerNode, RemoveNode, UpdateNode } = ConfChangeType;
  const [one, two, three, four] = [1, 2, 3, 4].map((id) => memberOf(id));
  const learner = memberOf(4, true);
  const v2Put = new MessageWriter().number(1, 5).bytes(2, utf8("PUT")).bytes(3, utf8("/1/a"));
  const downgrade = { enabled: true, ver: "3.5.0" };

  test.each<[string, DirectoryContent, RegExp]>([
    ["3.4's database", { position: { index: 15, term: 0 } }, /3.4 or older.*snapshot restore/],
    ["a cluster of 3.4", { version: "3.4.0" }, /3.4 or older/],
    ["a cluster of 3.8", { version: "3.8.0" }, /version "3.8.0".*downgrade enable/],
    [
      "3.8's storage",
      { more: [{ bucket: "meta", key: utf8("storageVersion"), value: utf8("3.8.0") }] },
      /version "3.8.0"/,
    ],
    [
      "a rise to 3.8 that only the log has",
      { entries: { 19: requestEntry({ clusterVersionSet: { ver: "3.8.0" } }) } },
      /version "3.8.0"/,
    ],
    [
      "a downgrade to 3.5",
      { entries: { 19: requestEntry({ downgradeInfoSet: downgrade }) } },
      /downgraded to 3.5.*downgrade cancel/,
    ],
    [
      "a v2 key in the log, though the database is past it",
      { entries: { 11: { type: EntryType.Normal, data: v2Put.finish() } } },
      /v2 API, such as "PUT \/1\/a".*snapshot save/,
    ],
    [
      "a removed member that the database has kept",
      { entries: { 12: changeEntry(RemoveNode, three!) } },
      /disagree: member 3 is a voter in the database, but absent by the log.*snapshot restore/,
    ],
    [
      "a promotion that the database lacks",
      {
        members: [one!, two!, three!, learner],
        entries: {
          11: changeEntry(AddLearnerNode, learner),
          12: changeEntry(AddNode, four!, ',"isPromote":true'),
        },
      },
      /member 4 is a learner at http:\/\/m4 in the database, but a voter at/,
    ],
    ["a member that the database lacks", { members: [one!, two!] }, /member 3 is absent in the/],
    [
      "another peer URL",
      { entries: { 12: changeEntry(UpdateNode, { ...two!, peerUrls: ["http://x"] }) } },
      /but a voter at http:\/\/x by the log/,
    ],
    ["another cluster's log", { version: "3.7.0", members: [four!] }, /know none.*--wal-dir/],
    ["a database ahead of its log", { position: { index: 21, term: TERM } }, /entry 21 .*SIGTERM/],
    ["another term than the log's", { position: { index: 15, term: 3 } }, /entry 15 of term 3/],
    ["a lost snapshot of the leader", { receivedIndex: 30 }, /failed to find database snapshot/],
    [
      "a revision beyond 2^53",
      { more: [{ bucket: "key", key: Buffer.alloc(17, 1), value: utf8("") }] },
      /the store would be at revision/,
    ],
  ])("%s", async (_, content, message) => {
    expect(await refusal(await etcdDirectory(content))).toMatch(message);
  });

  test("but not membership changes that were refused, or are not applied yet", async () => {
    const entries = {
      11: changeEntry(AddNode, { ...memberOf(5), peerUrls: two!.peerUrls }),
      12: changeEntry(AddLearnerNode, learner),
      13: changeEntry(AddLearnerNode, memberOf(6, true)),
      16: changeEntry(RemoveNode, three!),
    };
    const fs = await etcdDirectory({ members: [one!, two!, three!, learner], entries });
    expect(await refusal(fs)).toBe("no refusal");
  });

  async function withMoreLog(content: DirectoryContent, write: (wal: Wal) => Promise<void>) {
    const fs = await etcdDirectory(content);
    const snapshot = { index: SNAPSHOT_INDEX, term: TERM };
    const { wal } = await Wal.open({
      fs,
      directory: PATHS.walDirectory,
      snapshot,
      segmentBytes: 4096,
    });
    await write(wal).finally(() => wal.close());
    return fs;
  }

  /** A leader's snapshot at 18, which replaces the entries up to 20. */
  async function receive(wal: Wal): Promise<void> {
    await wal.saveSnapshot({ index: 18, term: 3, confState: confStateOf([one!, two!, three!]) });
    await wal.append({ term: 3, vote: 0n, commit: 18 }, [], SYNC);
  }

  test("a lost snapshot of the leader, though replaced entries reach its index", async () => {
    expect(await refusal(await withMoreLog({}, receive))).toContain("failed to find database snap");
  });

  test("replaced entries that etcd has revived", async () => {
    const fs = await withMoreLog({ position: { index: 18, term: 3 } }, async (wal) => {
      await receive(wal);
      await wal.append(undefined, makeEntries(21, 1, { term: 4, bytes: 0 }), SYNC);
    });
    expect(await refusal(fs)).toMatch(/revived the replaced entries 19 to 20.*--snapshot-count 1/);
  });

  test("a v2 key in the .snap file", async () => {
    const fs = await etcdDirectory();
    const keys = { Path: "/1", Children: { a: { Path: "/1/a", Children: null } } };
    const data = utf8(JSON.stringify({ Root: { Children: { 1: keys } } }));
    const metadata = { index: SNAPSHOT_INDEX, term: TERM, confState: confStateOf([]) };
    const path = `${PATHS.snapDirectory}/${snapName(metadata)}`;
    await fs.writeFile(path, encodeSnapFile({ data, metadata }));
    expect(await refusal(fs)).toContain('keys of the v2 API, such as "/a"');
  });

  test.each(["3.5.0", "3.0.0", ""])("version %j without the flag", async (version) => {
    const fs = await etcdDirectory({ version });
    expect(await refusal(fs, { scope: "reversible" })).toMatch(/no way back.*--adopt-etcd-data/);
    expect(await refusal(fs)).toBe("no refusal");
  });

  test("3.5 while a peer runs 3.5, also one that only the log names", async () => {
    const entries = { 18: changeEntry(AddNode, four!) };
    const fs = await etcdDirectory({ version: "3.5.0", entries });
    const responding = (versions: Record<string, string>) => ({
      async getVersion({ url }: { url: string }) {
        if (versions[url] === undefined) throw new Error("connection refused");
        return { server: versions[url], cluster: "3.5.0", storage: "" };
      },
    });
    for (const url of ["http://m3", "http://m4"]) {
      const peerClient = responding({ "http://m2": "3.7.1", [url]: "3.5.21" });
      expect(await refusal(fs, { peerClient })).toContain(`${url} still runs etcd "3.5.21"`);
    }
    const peerClient = responding({ "http://m2": "3.7.1" });
    expect(await refusal(fs, { peerClient })).toBe("no refusal");
  });

  test.each<[string, FileLocks]>([
    ["its WAL", { tryLock: () => undefined, isFlocked: () => false }],
    ["its database", { tryLock: () => NO_LOCK, isFlocked: () => true }],
  ])("an etcd that has locked %s", async (_, fileLocks) => {
    expect(await refusal(await etcdDirectory(), { fileLocks })).toMatch(/is using .* Stop etcd/);
  });

  test("an etcd that starts during the copy", async () => {
    const fs = await etcdDirectory();
    let commits = 0;
    const engine = fileEngine("new", fs, (ops) => {
      commits++;
      return ops;
    });
    const fileLocks = { tryLock: () => NO_LOCK, isFlocked: () => commits > 0 };
    expect(await refusal(fs, { engine, fileLocks })).toContain("another process is using");
  });

  test("an etcd that has committed to its database meanwhile", async () => {
    const fs = await etcdDirectory();
    const lockDirectory = async () => {
      await fs.remove(DATABASE);
      await writeDatabase(fs, DATABASE, { txid: 2n });
      return NO_LOCK;
    };
    await expect(adopt(fs, { lockDirectory })).rejects.toThrow("another process is using");
    expect(await fs.list(PATHS.memberDirectory)).toEqual(["snap", "wal"]);
  });

  test("too little disk", async () => {
    const fs = Object.assign(await etcdDirectory(), { freeBytes: async () => 1e6 });
    expect(await refusal(fs)).toMatch(/needs about 15 MB .* only 1.0 MB are free/);
  });

  test("a disk that something else fills during the copy", async () => {
    const fs = await etcdDirectory();
    let opened = 0;
    const engine = fileEngine("new", fs);
    const { open } = engine;
    // The sample's store is opened twice, before the plan is made.
    engine.open = (options) => open(options).finally(() => opened++);
    Object.assign(fs, { freeBytes: async () => (opened > 2 ? 5e6 : 1e9) });
    expect(await refusal(fs, { engine })).toMatch(/next start needs .* only 5.0 MB are free/);
  });

  test("a store that would outgrow the quota", async () => {
    const fs = await etcdDirectory();
    const engine = fileEngine("new", fs, (ops) =>
      ops.map((op) => ({ ...op, value: Buffer.alloc(10_000) })),
    );
    expect(await refusal(fs, { engine, quotaBytes: 100_000 })).toContain("--quota-backend-bytes");
  });

  test("a copy that differs", async () => {
    const fs = await etcdDirectory();
    const engine = fileEngine("new", fs, (ops) => ops.filter((op) => op.bucket !== "members"));
    expect(await refusal(fs, { engine })).toContain('bucket "members" has 0 records');
  });

  test("the memory engine", async () => {
    const engine = createMemoryEngine();
    expect(await refusal(await etcdDirectory(), { engine })).toContain("keeps no store");
  });

  test("a forgotten --wal-dir", async () => {
    const fs = await etcdDirectory();
    await fs.rename(PATHS.walDirectory, "/wal");
    expect(await refusal(fs)).toMatch(
      /Give the --wal-dir that etcd had.* restore \/data\/member\/snap\/db --skip-hash-check.* new cluster/,
    );
    expect(await refusal(fs, { walDir: "/wal" })).toBe("no refusal");
  });

  test("etcd's database copied back, until engine.json is removed", async () => {
    const fs = await adopted();
    await fs.writeFile(DATABASE, await fs.readFile(KEPT));
    expect(await refusal(fs)).toMatch(/copied back.* remove \/data\/member\/engine.json/);
    const start = openDisk(bootOptions({ ...COMMON, fs, engine: fileEngine("new", fs) }));
    await expect(start).rejects.toThrow("copied back");
    await expect(finishReturn({ ...COMMON, fs })).rejects.toThrow("copied back");
    await fs.remove(PATHS.engineFile);
    expect(await kvorumFinds(fs)).toEqual(expected);
  });
});

describe("the way back", () => {
  test.each<[string, DirectoryContent, boolean]>([
    ["a cluster of 3.6", {}, true],
    ["a cluster of 3.7", { version: "3.7.0" }, false],
    [
      "a rise to 3.7 that is still to be applied",
      { entries: { 16: requestEntry({ clusterVersionSet: { ver: "3.7.0" } }) } },
      false,
    ],
    [
      "a rise to 3.7 that a downgrade has undone",
      { entries: { 14: requestEntry({ clusterVersionSet: { ver: "3.7.0" } }) } },
      true,
    ],
  ])("says whether etcd 3.6 can start after %s", async (_, content, fitsEtcd36) => {
    expect(await goBack(await adopted(content))).toMatchObject({ fitsEtcd36, keptPath: KEPT });
  });

  test("lets etcd begin at the store's index, past a snapshot that was never installed", async () => {
    const fs = await adopted({ receivedIndex: 18 });
    await goBack(fs);
    expect((await readValidSnapshots(fs, PATHS.walDirectory)).at(-1)?.index).toBe(15);
    expect(await etcdFinds(fs)).toEqual({ ...expected, commit: 18 });
    expect(await fs.list(PATHS.snapDirectory)).toEqual([snapName({ index: 15, term: TERM }), "db"]);
  });

  test.each([
    [
      "a revision jump",
      { revisionJump: { revision: 0, bump: 1_000, restoredRevision: 0, clockRevision: 0 } },
    ],
    ["the bump of 0.5.0", { compaction: { revision: -1_000, physical: false } }],
  ])("is refused until the store has %s", async (_, request) => {
    const jump = requestEntry(request);
    await expect(goBack(await adopted({ entries: { 16: jump } }))).rejects.toThrow("revision jump");
    await goBack(await adopted({ entries: { 15: jump } }));
  });

  test("changes nothing in a dry run, above the quota, or with too little disk", async () => {
    const fs = await adopted();
    const dry = await goBack(fs, { isDryRun: true });
    await expect(goBack(fs, { quotaBytes: 10_000 })).rejects.toThrow("--quota-backend-bytes");
    const small = Object.assign(await adopted(), { freeBytes: async () => 1e6 });
    await expect(goBack(small)).rejects.toThrow("only 1.0 MB are free");
    for (const each of [fs, small]) expect(await hasEtcdDatabase(each, PATHS)).toBe(false);
    expect((await goBack(fs)).afterBytes! / dry.estimatedBytes).toBeCloseTo(1);
  });
});

test("a start that waited for the lock refuses what has become etcd's meanwhile", async () => {
  const fs = await adopted();
  const lockDirectory = async () => {
    await goBack(fs);
    return NO_LOCK;
  };
  const options = bootOptions({ ...COMMON, fs, engine: fileEngine("new", fs), lockDirectory });
  await expect(openDisk(options)).rejects.toThrow(/--adopt-etcd-data .* adopt-etcd-data: true/);
});
