import * as files from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { BackendError, loadEngine } from "@kvorum/backends";
import { FREE_STEP_BYTES, SimulatedClock } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { LEFTOVER_FREE_BYTES_MIN, LEFTOVER_PINS } from "../data-dir/limits.js";
import { receivedName } from "../data-dir/received-marks.js";
import { recordingLogger } from "../shared/observe/testing/recording-logger.js";
import type { MemberOptions } from "./member-options.js";
import { closeDisk, type OpenedDisk, openDisk } from "./open-disk.js";
import { bootOptions } from "./testing/boot-options.js";

const isExt4 = process.platform === "linux" && files.statfsSync(tmpdir()).type === 0xef53;
if (!isExt4) console.log("skipped: the space of leftovers: the temporary directory is not on ext4");

const { bytesMin } = LEFTOVER_PINS;
const PATIENCE = { interval: 5 };
const lmdb = await loadEngine("lmdb");

let dataDir: string;
let freeBytes: number;
let clock: SimulatedClock;
let disk: OpenedDisk | undefined;
const fs = { ...nodeFileSystem, freeBytes: async () => freeBytes };
const at = (name: string) => join(dataDir, "member", name);

async function start(given: Partial<MemberOptions> = {}): Promise<void> {
  disk = await openDisk(
    bootOptions({ fs, dataDir, clock, engine: lmdb, unsafeNoSync: true, ...given }),
  );
}

async function stop(): Promise<void> {
  const opened = disk;
  disk = undefined;
  if (opened === undefined) return;
  await opened.backend.close();
  const ticks = setInterval(() => clock.advance(1), 1);
  await closeDisk(opened).finally(() => clearInterval(ticks));
}

async function crashWith(...names: string[]): Promise<void> {
  await start();
  await stop();
  for (const path of names.map(at)) {
    files.mkdirSync(dirname(path), { recursive: true });
    files.writeFileSync(path, "");
    files.truncateSync(path, bytesMin);
  }
}

/** The total size of the member's files that are removed but still open. */
function heldBytes(): number {
  let bytes = 0;
  for (const link of files.readdirSync("/proc/self/fd").map((name) => `/proc/self/fd/${name}`)) {
    try {
      const { nlink, size } = files.statSync(link);
      if (nlink === 0 && files.readlinkSync(link).startsWith(dataDir)) bytes += size;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  return bytes;
}

const expectHeld = (bytes: number) => vi.waitFor(() => expect(heldBytes()).toBe(bytes), PATIENCE);

/** Ends the rest after a step, once that has begun. */
async function nextStep(): Promise<void> {
  const { mock } = vi.mocked(clock.after);
  await vi.waitFor(() => expect(mock.calls.pop()).toBeDefined(), PATIENCE);
  clock.advance(1);
}

beforeEach(() => {
  dataDir = files.realpathSync(files.mkdtempSync(join(tmpdir(), "kvorum-leftovers-")));
  freeBytes = LEFTOVER_FREE_BYTES_MIN;
  clock = new SimulatedClock();
  vi.spyOn(clock, "after");
});
afterEach(async () => {
  await stop();
  files.rmSync(dataDir, { recursive: true });
});

describe.skipIf(!isExt4)("the space of what a start removes", () => {
  const LEFTOVERS = ["db/copy.mdb", "snap/tmp-1", "db-00000000000000100/data.000001.mdb"];

  test.each(LEFTOVERS)("is freed in steps after the start: %s", async (name) => {
    await crashWith(name);
    await start();
    expect(files.existsSync(at(name))).toBe(false);
    for (let left = bytesMin - FREE_STEP_BYTES; left >= 0; left -= FREE_STEP_BYTES) {
      await expectHeld(left);
      await nextStep();
    }
  });

  test("is freed at once when the disk fills up", async () => {
    await crashWith(...LEFTOVERS);
    await start();
    await expectHeld(3 * bytesMin - FREE_STEP_BYTES);
    freeBytes--;
    await nextStep();
    await expectHeld(0);
  });

  test("is freed at once by a stop", async () => {
    await crashWith(...LEFTOVERS);
    await start();
    await expectHeld(3 * bytesMin - FREE_STEP_BYTES);
    await stop();
    expect(heldBytes()).toBe(0);
    expect(clock.after).toHaveBeenCalledOnce();
  });

  test("is freed later for a store that arrived whole and was never logged", async () => {
    const name = receivedName(200, 0);
    await crashWith(`${name}/data.000001.mdb`);
    files.writeFileSync(at(`snap/${name}.received`), "");
    await start();
    await expectHeld(bytesMin - FREE_STEP_BYTES);
  });

  test.each([
    ["little is free", [], { fs: { ...fs, freeBytes: async () => 1e9 } }],
    ["it may defragment", [], { defragmentAtStartBytes: 1e9 }],
    ["it may import", ["snap/0000000000000100.snap.db"], {}],
  ])("is free before the engine opens if %s", async (_, others, given) => {
    await crashWith("snap/tmp-1", ...others);
    const open: typeof lmdb.open = (place) => {
      expect(heldBytes()).toBe(0);
      return lmdb.open(place);
    };
    await start({ ...given, engine: { ...lmdb, open } });
  });

  test("is freed for a second try if a quota refuses the first", async () => {
    await crashWith("snap/tmp-1");
    const open = vi.fn<typeof lmdb.open>(async (place) => {
      if (heldBytes() > 0) throw new BackendError("NO_SPACE", "over the quota");
      return lmdb.open(place);
    });
    await start({ engine: { ...lmdb, open } });
    expect(open).toHaveBeenCalledTimes(2);
  });

  test("is freed at once, with a warning, if no file can be pinned", async () => {
    await crashWith("snap/tmp-1");
    const told = vi.fn();
    const pinFiles = () => {
      throw new Error("EMFILE");
    };
    await start({ fs: { ...fs, pinFiles }, logger: recordingLogger(told) });
    expect(JSON.stringify(told.mock.calls)).toMatch(/can't free leftover files.*EMFILE/);
    expect([files.existsSync(at("snap/tmp-1")), heldBytes()]).toEqual([false, 0]);
  });

  test("costs SQLite no lock on its file", async () => {
    const engine = await loadEngine("sqlite");
    await start({ engine });
    await disk!.backend.commit([
      { bucket: "cluster", key: Buffer.of(1), value: Buffer.alloc(bytesMin) },
    ]);
    await stop();
    await start({ engine });
    const stats = files.readdirSync(at("db")).map((name) => files.statSync(at(`db/${name}`)));
    const { ino } = stats.find(({ size }) => size >= bytesMin)!;
    expect(files.readFileSync("/proc/locks", "utf8")).toContain(`:${ino} `);
  });
});
