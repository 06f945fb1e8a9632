import { join } from "node:path";
import { type MemoryFileSystem, utf8 } from "@kvorum/base";
import { EntryType } from "@kvorum/raft";
import { describe, expect, test, vi } from "vitest";
import { MessageWriter } from "../../data-dir/codec/message-writer.ts";
import { encodeMembership } from "../../data-dir/snap-files/membership-json.ts";
import { encodeSnapFile } from "../../data-dir/snap-files/snap-file.ts";
import { snapName } from "../../data-dir/snap-files/snap-store.ts";
import { makeEntries, SYNC } from "../../data-dir/wal/test-support.ts";
import { Wal } from "../../data-dir/wal/wal.ts";
import { confStateOf } from "../../replication/consensus/open-raft-node.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import {
  type DirectoryContent,
  etcdDirectory,
  filesOf,
  memberOf,
  PATHS,
  SNAPSHOT_INDEX,
  TERM,
} from "./testing/etcd-directory.ts";
import { adopt, etcdFinds, kvorumFinds } from "./testing/starts.ts";

const MEMBERS = [1, 2, 3].map((id) => memberOf(id));
const confState = confStateOf(MEMBERS);
const OLDER = { index: SNAPSHOT_INDEX, term: TERM, confState };
const NEWEST = { index: 14, term: TERM, confState };
const pathOf = (snapshot: typeof OLDER) => join(PATHS.snapDirectory, snapName(snapshot));

const v2Put = new MessageWriter().number(1, 5).bytes(2, utf8("PUT")).bytes(3, utf8("/1/a"));
const V2_ENTRY = { type: EntryType.Normal, data: v2Put.finish() };

function snapFile(metadata: typeof OLDER, { hasV2Key = false } = {}): Buffer {
  const membership = { members: MEMBERS, removed: [], clusterVersion: undefined };
  const store = JSON.parse(String(encodeMembership(membership)));
  if (hasV2Key) store.Root.Children[1].Children = { a: { Path: "/1/a", Children: null } };
  return encodeSnapFile({ data: utf8(JSON.stringify(store)), metadata });
}

/** Records a second snapshot, as the member's own or as a leader's with an entry after it. */
async function withSnapshot(content: DirectoryContent, newest = NEWEST) {
  const fs = await etcdDirectory(content);
  const directory = PATHS.walDirectory;
  const { wal } = await Wal.open({ fs, directory, snapshot: OLDER, segmentBytes: 4096 });
  await fs.writeFile(pathOf(newest), snapFile(newest));
  await wal.saveSnapshot(newest);
  const { index, term } = newest;
  const entries = term === TERM ? [] : makeEntries(index + 1, 1, { term, bytes: 0 });
  await wal.append({ term, vote: 3n, commit: index }, entries, SYNC);
  await wal.close();
  return fs;
}

type Loss = (fs: MemoryFileSystem, path: string) => Promise<void>;

describe.each<[string, Loss]>([
  ["missing", (fs, path) => fs.remove(path)],
  ["empty", (fs, path) => fs.writeFile(path, new Uint8Array(0))],
  ["cut off", async (fs, path) => fs.writeFile(path, (await fs.readFile(path)).subarray(0, 99))],
  ["zeroed", async (fs, path) => fs.writeFile(path, (await fs.readFile(path)).fill(0))],
  ["corrupt", async (fs, path) => fs.writeFile(path, (await fs.readFile(path)).fill(1, 60, 61))],
  ["of no snapshot", (fs, path) => fs.writeFile(path, snapFile({ ...OLDER, index: 13 }))],
])("the newest .snap file is %s:", (_, lose) => {
  async function refusal(fs: MemoryFileSystem, newest = NEWEST): Promise<string> {
    await lose(fs, pathOf(newest));
    const before = await filesOf(fs);
    const [outcome] = await Promise.allSettled([adopt(fs)]);
    if (outcome.status === "fulfilled") return "no refusal";
    expect(await filesOf(fs)).toEqual(before);
    return outcome.reason.message;
  }

  test.each(["3.5.0", "3.6.0", "3.7.0"])("%s is adopted, and goes back", async (version) => {
    const whole = await kvorumFinds(await withSnapshot({ version }));
    const fs = await withSnapshot({ version });
    await lose(fs, pathOf(NEWEST));
    const logger = recordingLogger();
    const warn = vi.spyOn(logger, "warn");
    await adopt(fs, { logger });
    const fields = { path: pathOf(NEWEST), error: expect.stringContaining(pathOf(NEWEST)) };
    expect(warn.mock.calls).toEqual([["adopting without the newest .snap file", fields]]);
    expect(await kvorumFinds(fs)).toEqual(whole);
    expect(await etcdFinds(fs)).toEqual(whole);
  });

  test("a v2 key in the older file is found", async () => {
    const fs = await withSnapshot({ version: "3.5.0" });
    await fs.writeFile(pathOf(OLDER), snapFile(OLDER, { hasV2Key: true }));
    expect(await refusal(fs)).toContain('keys of the v2 API, such as "/a"');
  });

  test("a v2 key that was put between the two snapshots is found", async () => {
    const fs = await withSnapshot({ version: "3.5.0", entries: { 12: V2_ENTRY } });
    expect(await refusal(fs)).toContain('v2 API, such as "PUT /1/a"');
  });

  test("without the older file, a v2 key is found from the first entry on", async () => {
    const fs = await withSnapshot({ version: "3.5.0", entries: { 5: V2_ENTRY } });
    await lose(fs, pathOf(OLDER));
    expect(await refusal(fs)).toContain('v2 API, such as "PUT /1/a"');
  });

  test.each([14, 30])("3.5 is refused if it was a leader's snapshot at %i", async (index) => {
    const received = { index, term: TERM + 1, confState };
    const make = (version: string) => withSnapshot({ version, position: received }, received);
    const message = /unknown whether it has keys of the v2 API.*--skip-hash-check/;
    expect(await refusal(await make("3.5.0"), received)).toMatch(message);
    expect(await refusal(await make("3.6.0"), received)).toBe("no refusal");
  });
});

test("a v2 key that was deleted before the newest snapshot is no obstacle", async () => {
  const fs = await withSnapshot({ version: "3.5.0", entries: { 12: V2_ENTRY } });
  await fs.writeFile(pathOf(OLDER), snapFile(OLDER, { hasV2Key: true }));
  expect(await adopt(fs)).toMatchObject({ clusterVersion: "3.5.0" });
});
