import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, describe, expect, test } from "vitest";
import { type RunOptions, run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { startKvorum } from "../support/processes.ts";
import { kv, lease, put, Rpc, range } from "../support/rpc.ts";

/** `kvorumutl snapshot save`: the data of a member that does not run. */

const directory = scratchDirectory("stopped-snapshot");
const at = (...names: string[]) => join(directory, ...names);
const ALL = range({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]) });
const LEASE = 7n;
const RESCUE = "--accept-wal-loss";

async function served<Value>(engine: string, name: string, ask: (rpc: Rpc) => Promise<Value>) {
  const node = await startKvorum(engine, { dataDir: at(name) });
  const rpc = new Rpc(node.endpoint);
  try {
    return await ask(rpc);
  } finally {
    rpc.close();
    await node.stop();
  }
}

const save = (name: string, more: string[] = [], options: RunOptions = {}) =>
  run(
    kvorumutl,
    ["snapshot", "save", at(`${name}.snap`), "--data-dir", at(name), ...more],
    options,
  );

function copy(from: string, to: string): void {
  copyDirectory(at(from), at(to));
}

let stored: unknown;

beforeAll(async () => {
  stored = await served("leveldb", "member", async (rpc) => {
    await rpc.call(lease.leaseGrant, { ID: LEASE, TTL: 3_600 });
    for (let i = 0; i < 20; i++) {
      const value = Buffer.alloc(i * 20_000, i);
      await rpc.call(kv.put, put({ key: Buffer.from(`k${i}`), value, lease: LEASE }));
    }
    return (await rpc.call(kv.range, ALL)).kvs;
  });
});

test("a member that has lost its log is restored with all that its engine had", async () => {
  expect(await save("member")).toMatchObject({ code: 0, err: "" });
  copy("member", "lost");
  rmSync(at("lost/member/wal"), { recursive: true });
  await expect(startKvorum("leveldb", { dataDir: at("lost") })).rejects.toThrow("snapshot save");
  expect(await save("lost")).toMatchObject({ code: 1, err: expect.stringContaining(RESCUE) });
  expect(existsSync(at("lost.snap"))).toBe(false);
  const saved = await save("lost", [RESCUE]);
  expect(saved).toMatchObject({ code: 0, out: `Snapshot saved at ${at("lost.snap")}\n` });
  expect(saved.err).toMatch(/\twarn\t.* lacks later writes, if there were any: .*no segment in/);
  expect(readFileSync(at("lost.snap")).equals(readFileSync(at("member.snap")))).toBe(true);
  expect((await save("lost", ["--wal-dir", at("member/member/wal")])).err).toBe("");

  const words = ["snapshot", "restore", at("lost.snap"), "--data-dir", at("restored")];
  expect((await run(kvorumutl, words)).code).toBe(0);
  await served("lmdb", "restored", async (rpc) => {
    expect((await rpc.call(kv.range, ALL)).kvs).toEqual(stored);
    expect((await rpc.call(lease.leaseTimeToLive, { ID: LEASE, keys: true })).keys.length).toBe(20);
  });
});

/** The keys that begin with "late" in a member that is restored from the snapshot. */
async function lateKeysIn(name: string): Promise<string[]> {
  rmSync(at("late"), { recursive: true, force: true });
  await run(kvorumutl, ["snapshot", "restore", at(`${name}.snap`), "--data-dir", at("late")]);
  const { kvs } = await served("lmdb", "late", (rpc) => rpc.call(kv.range, ALL));
  return kvs.map(({ key }) => String(key)).filter((key) => key.startsWith("late"));
}

describe("a killed member whose store is behind its WAL", () => {
  const LATE = ["late1", "late2", "late3", "late4"];
  const segmentOf = (name: string) => at(name, "member/wal/0000000000000000-0000000000000000.wal");
  const repair = (name: string, file: string) =>
    run(kvorumutl, ["repair", "--data-dir", at(name), "--snapshot", at(file)]);

  beforeAll(async () => {
    copy("member", "killed");
    const node = await startKvorum("leveldb", { dataDir: at("killed") });
    const rpc = new Rpc(node.endpoint);
    const value = Buffer.alloc(2000, 1);
    for (const key of LATE) await rpc.call(kv.put, put({ key: Buffer.from(key), value }));
    rpc.close();
    await node.stop("SIGKILL");
    copy("member/member/db", "killed/member/db");
  });

  test("is saved with all acknowledged writes, and stays as it was", async () => {
    const found = () => [
      readdirSync(at("killed/member/snap")),
      statSync(segmentOf("killed")).mtimeMs,
    ];
    const before = found();
    const saved = await save("killed");
    expect(saved).toMatchObject({ code: 0, err: expect.stringContaining("never have been ack") });
    expect(await lateKeysIn("killed")).toEqual(LATE);
    expect(found()).toEqual(before);
  });

  test("is repaired from that snapshot without --force", async () => {
    copy("killed", "repaired");
    await save("repaired");
    expect(await repair("repaired", "repaired.snap")).toMatchObject({ code: 0 });
    const { kvs } = await served("leveldb", "repaired", (rpc) => rpc.call(kv.range, ALL));
    expect(kvs).toHaveLength(24);
  });

  test("is saved up to a hole in its WAL, but only on request", async () => {
    copy("killed", "hole");
    const bytes = readFileSync(segmentOf("hole"));
    const sector = (bytes.indexOf("late3") + 1024) & ~511;
    writeFileSync(segmentOf("hole"), bytes.fill(0, sector, sector + 512));
    expect(await save("hole")).toMatchObject({ code: 1, err: expect.stringContaining(RESCUE) });
    expect((await save("hole", [RESCUE])).err).toMatch(/ends with entry \d+ .* lacks later writes/);
    expect(await lateKeysIn("hole")).toEqual(LATE.slice(0, 2));
  });

  test("is refused with the WAL of another history, even on request", async () => {
    await served("leveldb", "other", (rpc) => rpc.call(kv.put, put({ key: Buffer.from("other") })));
    const { code, err } = await save("other", [RESCUE, "--wal-dir", at("killed/member/wal")]);
    expect([code, err]).toEqual([1, expect.stringContaining("another history")]);
  });

  test("is saved from its WAL alone if the store is empty, and a store beside it stays", async () => {
    copy("killed", "empty");
    const beside = at("empty/member/db-0000000000000100");
    renameSync(at("empty/member/db"), beside);
    mkdirSync(at("empty/member/db"));
    expect((await save("empty")).code).toBe(0);
    expect([await lateKeysIn("empty"), existsSync(beside)]).toEqual([LATE, true]);
  });
});

test("no file of the member is taken for the snapshot's", async () => {
  symlinkSync(at("member/member/db"), at("link"));
  const before = readFileSync(at("link/CURRENT"));
  for (const file of ["member/member/db/CURRENT", "link/CURRENT"]) {
    const { err } = await run(kvorumutl, [
      "snapshot",
      "save",
      at(file),
      "--data-dir",
      at("member"),
    ]);
    expect(err).toContain("is among the member's own files");
  }
  expect(readFileSync(at("link/CURRENT"))).toEqual(before);
});

test("a restore sees a log whose path leads through the new directory", async () => {
  await save("member");
  copy("member/member/wal", "old-wal");
  const places = ["--data-dir", at("new"), "--wal-dir", `${at("new")}/../old-wal`];
  const { err } = await run(kvorumutl, ["snapshot", "restore", at("member.snap"), ...places]);
  expect([err, existsSync(at("old-wal"))]).toEqual([
    expect.stringMatching(/wal-dir .* exists/),
    true,
  ]);
});

test("an interrupted save leaves the older file, and no other", async () => {
  writeFileSync(at("member.snap"), "older");
  expect((await save("member", [], { interrupted: AbortSignal.abort() })).code).toBe(5);
  expect(readFileSync(at("member.snap"), "utf8")).toBe("older");
  expect(existsSync(at("member.snap.part"))).toBe(false);
});

test("an interrupted restore leaves nothing that keeps the next one out", async () => {
  await save("member");
  const args = ["snapshot", "restore", at("member.snap"), "--data-dir", at("again")];
  expect((await run(kvorumutl, args, { interrupted: AbortSignal.abort() })).code).toBe(5);
  expect((await run(kvorumutl, args)).code).toBe(0);
});

test.each(["member", "member/member/snap/db"])(
  "a user who passes %s as a snapshot is told what to do",
  async (name) => {
    for (const verb of [["status"], ["restore", "--skip-hash-check", "--data-dir", at("none")]]) {
      const { code, err } = await run(kvorumutl, ["snapshot", ...verb, at(name)]);
      expect([code, err]).toEqual([1, expect.stringContaining("kvorumutl snapshot save FILE")]);
    }
  },
);
