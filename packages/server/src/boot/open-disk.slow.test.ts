import * as files from "node:fs";
import { join } from "node:path";
import { BackendError, loadEngine, type Op } from "@kvorum/backends";
import { hex16 } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { storeName } from "../data-dir/data-dir-paths.ts";
import { writePosition } from "../data-dir/stores/position.ts";
import { segmentName } from "../data-dir/wal/segment-name.ts";
import { makeEntries } from "../data-dir/wal/test-support.ts";
import { recordingLogger } from "../shared/observe/testing/recording-logger.ts";
import type { MemberOptions } from "./member-options.ts";
import { closeDisk, openDisk, reopenDisk } from "./open-disk.ts";
import { bootOptions } from "./testing/boot-options.ts";

const OTHER = "db-00000000000000c80";
const HALF = "db-00000000000000100";
const POSITION = { index: 200, term: 2 };
const NOBODY = { learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const engine = await loadEngine("lmdb");

let dataDir: string;
let log: string;
const logger = recordingLogger((_, message, fields) => {
  log += `${message} ${JSON.stringify(fields)}\n`;
});
const at = (name: string) => join(dataDir, "member", name);

function options(given: Partial<MemberOptions> = {}): MemberOptions {
  const cheap = { unsafeNoSync: true, walSegmentBytes: 65_536 };
  return bootOptions({ fs: nodeFileSystem, dataDir, engine, logger, ...cheap, ...given });
}

async function start(given: Partial<MemberOptions> = {}): Promise<number> {
  const disk = await openDisk(options(given));
  await disk.backend.close();
  await closeDisk(disk);
  return disk.position.index;
}

function fill(name: string): void {
  files.mkdirSync(at(name));
  files.writeFileSync(join(at(name), "some"), "bytes");
}

/** A member whose log begins at a snapshot. Each test gets a copy. */
const original = scratchDirectory("original");

beforeAll(async () => {
  const disk = await openDisk(options({ dataDir: original }));
  const ops: Op[] = [];
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), POSITION);
  await disk.backend.commit(ops);
  await disk.log.wal.saveSnapshot({
    ...POSITION,
    confState: { ...NOBODY, voters: [disk.log.memberId] },
  });
  await disk.log.wal.append({ term: 2, vote: 0n, commit: POSITION.index }, [], { sync: true });
  await disk.backend.close();
  await closeDisk(disk);
});
beforeEach(() => {
  dataDir = scratchDirectory("disk");
  files.cpSync(original, dataDir, { recursive: true });
  log = "";
});

describe("a store that engine.json does not name", () => {
  test("goes, with a line in the log, and what only has a similar name stays", async () => {
    const similar = [
      "checkpoint-before-upgrade",
      "checkpoint-db-20261229.tar",
      "db-1798588800000000000",
      "db-20261229",
      "db-backup",
    ];
    for (const name of [...similar, OTHER]) fill(name);
    files.writeFileSync(at(`checkpoint-${OTHER}.index`), "");
    await start();
    const left = files.readdirSync(at("")).filter((name) => /^(db|checkpoint)-/.test(name));
    expect(left.sort()).toEqual(similar);
    expect(log).toContain(at(OTHER));
  });

  test.each(["with a log", "without one"])("is told of beside an empty one, %s", async (state) => {
    files.renameSync(at("db"), at(OTHER));
    files.mkdirSync(at("db/lost+found"), { recursive: true });
    if (state === "without one") files.rmSync(at("wal"), { recursive: true });
    await expect(start()).rejects.toThrow(`give it "directory":"${OTHER}"`);
    expect(files.readdirSync(at(OTHER))).toContain("data.000001.mdb");
  });

  test("stays when a link leads to it from the one that is named", async () => {
    files.renameSync(at("db"), at(OTHER));
    files.symlinkSync(OTHER, at("db"));
    await start();
    expect(await start()).toBe(POSITION.index);
  });

  test("stays beside one that is damaged", async () => {
    files.cpSync(at("db"), at(OTHER), { recursive: true });
    files.truncateSync(at("db/data.000001.mdb"), 9_000);
    await expect(start()).rejects.toMatchObject({ code: "CORRUPT" });
    expect(files.existsSync(at(OTHER))).toBe(true);
  });

  test("goes when the start needs its room", async () => {
    fill(OTHER);
    const open: typeof engine.open = async (place) => {
      if (files.existsSync(at(OTHER))) throw new BackendError("NO_SPACE", "full");
      return engine.open(place);
    };
    expect(await start({ engine: { ...engine, open } })).toBe(POSITION.index);
  });

  test("is removed for its space only once, even if each try leaves another", async () => {
    let tries = 0;
    const open: typeof engine.open = async () => {
      if (++tries < 5) fill(OTHER);
      throw new BackendError("NO_SPACE", "full");
    };
    await expect(start({ engine: { ...engine, open } })).rejects.toThrow("full");
    expect(tries).toBe(2);
  });

  test.each(["store", "database"])("goes then as a whole %s that the log lacks", async (form) => {
    const receive = (index: number) => {
      const store = storeName(index, "0");
      const file = form === "store" ? `${store}.received` : `${hex16(index)}.snap.db`;
      files.writeFileSync(at(`snap/${file}`), "");
      if (form === "store") fill(store);
      return at(form === "store" ? store : `snap/${file}`);
    };
    const [logged, unlogged] = [receive(POSITION.index), receive(POSITION.index + 1)];
    // A damaged segment from before the snapshot is no obstacle.
    const oldest = at(`wal/${segmentName(0, 0).name}`);
    files.renameSync(oldest, at(`wal/${segmentName(1, 1).name}`));
    files.writeFileSync(oldest, "no record");
    const open: typeof engine.open = async (place) => {
      if (files.existsSync(unlogged)) throw new BackendError("NO_SPACE", "full");
      expect(files.existsSync(logged)).toBe(true);
      return engine.open(place);
    };
    expect(await start({ engine: { ...engine, open } })).toBe(POSITION.index);
  });

  test("goes as such a database where the engine keeps nothing, too", async () => {
    const memory = await loadEngine("memory");
    const given = { dataDir: join(dataDir, "other"), engine: memory };
    await start(given);
    const unlogged = join(given.dataDir, `member/snap/${hex16(9)}.snap.db`);
    files.writeFileSync(unlogged, "");
    const open: typeof engine.open = async (place) => {
      if (files.existsSync(unlogged)) throw new BackendError("NO_SPACE", "full");
      return memory.open(place);
    };
    await start({ ...given, engine: { ...memory, open } });
    expect(log).toContain(unlogged);
  });

  test("is not the one that a start has taken up before it found the disk full", async () => {
    const received = storeName(POSITION.index, "0");
    files.renameSync(at("db"), at(received));
    files.writeFileSync(at(`snap/${received}.received`), "");
    await (await engine.open({ directory: at("db") })).close();
    fill(HALF);
    const open: typeof nodeFileSystem.open = async (path, mode) => {
      if (mode === "read" || !files.existsSync(at(HALF)) || files.existsSync(at("db")))
        return nodeFileSystem.open(path, mode);
      throw Object.assign(new Error("no space left"), { code: "ENOSPC" });
    };
    expect(await start({ fs: { ...nodeFileSystem, open } })).toBe(POSITION.index);
    expect(files.existsSync(at(HALF))).toBe(false);
  });

  test("stays when the disk is full and somebody's engine has found no data", async () => {
    files.renameSync(at("db"), at(OTHER));
    files.mkdirSync(at("db"));
    files.writeFileSync(at("engine.json"), '{"engine":"own","version":1}');
    const open: typeof engine.open = async ({ directory }) => {
      files.writeFileSync(join(directory, "new"), "");
      throw new BackendError("NO_SPACE", "full");
    };
    await expect(start({ engine: { ...engine, name: "own", open } })).rejects.toThrow("full");
    expect(files.existsSync(at(OTHER))).toBe(true);
  });

  test("is left to the operator when it is a link", async () => {
    fill("../disk");
    files.symlinkSync(at("../disk"), at(OTHER));
    await start();
    expect(files.readdirSync(at(OTHER))).toEqual(["some"]);
    expect(log).toContain("remove it by hand");
  });

  test("does not keep the member from starting when it can't be removed", async () => {
    fill(OTHER);
    const remove: typeof nodeFileSystem.remove = (path, how) =>
      path === at(OTHER) ? Promise.reject(new Error("EBUSY")) : nodeFileSystem.remove(path, how);
    expect(await start({ fs: { ...nodeFileSystem, remove } })).toBe(POSITION.index);
    expect(log).toContain("EBUSY");
  });
});

describe("a leader's snapshot whose store is gone", () => {
  /** The log has entries of term 2 beyond that snapshot's index. */
  async function receiveAndLose(term: number): Promise<void> {
    const disk = await openDisk(options());
    const { wal, memberId } = disk.log;
    await wal.append(undefined, makeEntries(201, 50, { term: 2 }), { sync: true });
    await wal.saveSnapshot({ index: 220, term, confState: { ...NOBODY, voters: [memberId] } });
    await wal.append({ term: 3, vote: 0n, commit: 220 }, [], { sync: true });
    await disk.backend.close();
    await closeDisk(disk);
  }

  test("is not needed if the log has its entries", async () => {
    await receiveAndLose(2);
    expect(await start()).toBe(POSITION.index);
  });

  test("is needed by a start and a conversion if it has replaced them", async () => {
    await receiveAndLose(3);
    const refusal = "is at index 200, but the WAL needs the store of index 220";
    await expect(start()).rejects.toThrow(refusal);
    await expect(reopenDisk(options())).rejects.toThrow(refusal);
  });
});

test("a corrupt store is kept if the start takes up the store of an interrupted repair", async () => {
  const received = storeName(POSITION.index, "e0");
  files.renameSync(at("db"), at(received));
  files.writeFileSync(at(`snap/${received}.received`), "");
  await (await engine.open({ directory: at("db") })).close();
  const old = files.readdirSync(at("db"));
  files.writeFileSync(
    at("corruption"),
    JSON.stringify({ error: "bad", timeMs: 0, directory: "db" }),
  );
  expect(await start()).toBe(POSITION.index);
  const kept = files.readdirSync(at("corrupt-19700101T000000.000Z"));
  expect(kept).toEqual([...old, "error.txt"].sort());
});

test("a start that finds no store creates none, so that the real one can be put back", async () => {
  files.renameSync(at("db"), at("../away"));
  await expect(start()).rejects.toThrow("has lost its data");
  files.renameSync(at("../away"), at("db"));
  expect(await start()).toBe(POSITION.index);
});

test("if the engine's directory is a link, the start says where a snapshot would go", async () => {
  files.renameSync(at("db"), at("../disk"));
  files.symlinkSync(at("../disk"), at("db"));
  expect(await start()).toBe(POSITION.index);
  expect(log).toContain("would be stored beside it");
});

test("a directory among the temporary files does not keep a member from starting", async () => {
  fill("snap/tmp");
  expect(await start()).toBe(POSITION.index);
});

describe("a new log", () => {
  const fresh = (walDir: string) => start({ dataDir: join(dataDir, "fresh"), walDir });

  test.each(["", "/"])("is made where a link points, also on a fresh volume (%j)", async (end) => {
    const [link, volume] = [join(dataDir, "link"), join(dataDir, "volume")];
    files.symlinkSync(volume, link);
    await expect(fresh(link + end)).rejects.toThrow("is a link whose target does not exist");
    files.mkdirSync(join(volume, "lost+found"), { recursive: true });
    await fresh(link + end);
    expect(files.readlinkSync(link)).toBe(volume);
    expect(files.readdirSync(volume)).toContain(segmentName(0, 0).name);
    expect(files.readdirSync(volume)).toContain("lost+found");
  });
});

describe("the zeros after the WAL's last record", () => {
  const MIB = 2 ** 20;
  const durable = { unsafeNoSync: false, walSegmentBytes: 32 * MIB };

  test("are read once", async () => {
    await start(durable);
    let readBytes = 0;
    const open: typeof nodeFileSystem.open = async (path, mode) => {
      const file = await nodeFileSystem.open(path, mode);
      const read = file.read.bind(file);
      file.read = async (into, position) => {
        const count = await read(into, position);
        if (path.endsWith(".wal")) readBytes += count;
        return count;
      };
      return file;
    };
    await start({ ...durable, fs: { ...nodeFileSystem, open } });
    expect(readBytes).toBeGreaterThanOrEqual(32 * MIB);
    expect(readBytes).toBeLessThan(40 * MIB);
  });

  test("are no end if a later write follows them, however far on", async () => {
    const { log, backend, ...disk } = await openDisk(options(durable));
    const state = { term: 2, vote: 0n, commit: POSITION.index };
    const path = at(join("wal", segmentName(0, 0).name));
    const endBytes = files.readFileSync(path).findLastIndex((byte) => byte !== 0) + 1;
    for (const [i, bytes] of [3 * MIB, 40].entries()) {
      const entries = makeEntries(POSITION.index + 1 + i, 1, { term: 2, bytes });
      await log.wal.append(state, entries, { sync: true });
    }
    await backend.close();
    await closeDisk({ ...disk, log, backend });
    const holeStart = endBytes + (-endBytes & 7);
    files.writeFileSync(path, files.readFileSync(path).fill(0, holeStart, 3 * MIB));
    await expect(start(durable)).rejects.toThrow("was written after its sync");
  });
});
