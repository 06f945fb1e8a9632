import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../shared/observe/testing/recording-logger.ts";
import { RemovalWatch } from "./removal-watch.ts";

async function watched() {
  const [fs, clock] = [new MemoryFileSystem(), new SimulatedClock()];
  for (const path of ["/m/wal", "/m/db", "/m/db-1"]) await fs.makeDirectory(path);
  await fs.writeFile("/m/wal/0-0.wal", Buffer.alloc(1));
  const engine = { directory: "/m/db" };
  const faults: string[] = [];
  const watch = new RemovalWatch({
    fs,
    clock,
    logger: recordingLogger(),
    memberDirectory: "/m",
    walDirectory: "/m/wal",
    engineDirectory: () => engine.directory,
    onFault: (error) => void faults.push(String(error)),
  });
  const look = async () => {
    clock.advance(5_000);
    await new Promise(setImmediate);
  };
  return { fs, engine, faults, watch, look };
}

test.each([
  ["/m", "/m/wal"],
  ["/m/wal/0-0.wal", "/m/wal"],
  ["/m/db", "/m/db"],
])("the removal of %s is reported once", async (removed, named) => {
  const { fs, faults, look } = await watched();
  await look();
  expect(faults).toEqual([]);
  await fs.remove(removed, { recursive: true });
  for (let i = 0; i < 4; i++) await look();
  expect(faults).toEqual([expect.stringContaining(`${named} was removed or moved`)]);
});

test("a directory that a snapshot replaces during a check is not reported as removed", async () => {
  const { fs, engine, faults, look } = await watched();
  const stat = fs.stat.bind(fs);
  fs.stat = async (path) => {
    if (path === "/m/db") {
      engine.directory = "/m/db-1";
      await fs.remove(path, { recursive: true });
    }
    return stat(path);
  };
  await look();
  await look();
  expect([engine.directory, faults]).toEqual(["/m/db-1", []]);
});

test("a directory that can't be checked, or is removed after the stop, is not reported", async () => {
  const { fs, faults, watch, look } = await watched();
  const { list } = fs;
  fs.list = () => Promise.reject(Object.assign(new Error("too many files"), { code: "EMFILE" }));
  await look();
  await look();
  fs.list = list;
  await fs.remove("/m", { recursive: true });
  await look();
  const looking = look();
  watch.stop();
  await looking;
  expect(faults).toEqual([]);
});
