import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import type { Worker } from "node:worker_threads";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { fileSystemSuite } from "../../sim/test-file-system.ts";
import { scratchDirectory } from "../../testing/index.ts";
import { nodeClock } from "../clock.ts";
import { nodeFileSystem } from "../file-system.ts";
import { loadFallocate } from "../native-calls.ts";
import { fallocate, open, zlibCall } from "./blocking-calls.ts";
import { useIoThreads } from "./io-threads.ts";
import { SHARED_BYTES } from "./protocol.ts";

const base = scratchDirectory("io");
const workers = new Set<Worker>();
const note = (worker: Worker) => workers.add(worker.once("exit", () => workers.delete(worker)));
let release: () => void;
const hasOneCore = availableParallelism() === 1;
if (hasOneCore) console.log("skipped: polling for writes, which needs two cores");
const testUnlessOneCore = test.skipIf(hasOneCore);

beforeAll(() => {
  process.on("worker", note);
  release = useIoThreads();
});
afterAll(() => {
  release();
  process.off("worker", note);
});

fileSystemSuite("nodeFileSystem in IO threads", async () => {
  const directory = scratchDirectory("case");
  return { fs: nodeFileSystem, directory, cleanUp: async () => {} };
});

test("parts that exceed the shared memory are written and read whole", async () => {
  const parts = [3, SHARED_BYTES - 3, 2 * SHARED_BYTES + 1, 5].map((length, i) =>
    Buffer.alloc(length, `part ${i}.`),
  );
  const whole = Buffer.concat(parts);
  const file = await nodeFileSystem.open(join(base, "long"), "create");
  onTestFinished(() => file.close());
  await file.writeParts(parts, 7);
  expect(readFileSync(file.path).subarray(7).equals(whole)).toBe(true);
  const read = Buffer.alloc(whole.length + 10);
  expect(await file.read(read, 7)).toBe(whole.length);
  expect(read.subarray(0, whole.length).equals(whole)).toBe(true);
});

test("a failed write or sync has the system's code, and the next call its own result", async () => {
  await nodeFileSystem.writeFile(join(base, "read-only"), Buffer.from("abc"));
  const file = await nodeFileSystem.open(join(base, "read-only"), "read");
  onTestFinished(() => file.close());
  await expect(file.write(Buffer.of(1), 0)).rejects.toMatchObject({
    code: "EBADF",
    syscall: "write",
  });
  expect(await file.sizeBytes()).toBe(3);
  const pipe = await open(makePipe("unsyncable"), "r+");
  onTestFinished(() => pipe.close());
  await expect(pipe.datasync()).rejects.toMatchObject({ syscall: "fdatasync" });
});

testUnlessOneCore("the event loop polls for a write only after a quick one", async () => {
  const file = await nodeFileSystem.open(join(base, "polled"), "create");
  const readOnly = await nodeFileSystem.open(file.path, "read");
  const soon = vi.spyOn(nodeClock, "soon");
  let [nowMs, stepMs] = [0, 0];
  vi.spyOn(nodeClock, "nowMs").mockImplementation(() => (nowMs += stepMs));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await Promise.all([file.close(), readOnly.close()]);
  });
  const turnsOf = async (text: string, position: number) => {
    soon.mockClear();
    await file.write(Buffer.from(text), position);
    return soon.mock.calls.length;
  };
  await turnsOf("a", 0);
  expect(await turnsOf("b", 1)).toBeGreaterThan(0);
  await expect(readOnly.write(Buffer.of(1), 0)).rejects.toMatchObject({ code: "EBADF" });
  stepMs = 1;
  expect([await turnsOf("c", 2), await turnsOf("d", 3)]).toEqual([1, 0]);
  expect(readFileSync(file.path, "utf8")).toBe("abcd");
});

test("a failed removal has the system's code", async () => {
  const directory = scratchDirectory("removal");
  await expect(nodeFileSystem.remove(`${directory}/.`, { recursive: true })).rejects.toMatchObject({
    code: "EINVAL",
  });
  await expect(nodeFileSystem.remove(directory)).rejects.toMatchObject({ code: "ERR_FS_EISDIR" });
});

test("a close waits for the calls before it, and refuses those after it", async () => {
  const file = await nodeFileSystem.open(join(base, "closed"), "create");
  const written = file.write(Buffer.alloc(3 * SHARED_BYTES), 0);
  const closed = file.close();
  await expect(file.sync()).rejects.toMatchObject({ code: "EBADF" });
  await Promise.all([written, closed, file.close()]);
  expect(statSync(file.path).size).toBe(3 * SHARED_BYTES);
});

test("a call that hangs holds up no other", async () => {
  const path = makePipe("hanging");
  const hanging = open(path, "r");
  expect(await nodeFileSystem.list(base)).toContain("hanging");
  closeSync(openSync(path, "w"));
  await (await hanging).close();
});

test("a call fails if its thread dies, and the file is still open for the next", async () => {
  const file = await nodeFileSystem.open(join(base, "orphan"), "create-durable");
  onTestFinished(() => file.close());
  const exits = [...workers].map((worker) => worker.terminate());
  const cutOff = file.write(Buffer.alloc(8 * SHARED_BYTES), 0);
  await expect(cutOff).rejects.toMatchObject({
    code: "EIO",
    message: expect.stringContaining("thread for files failed"),
  });
  await Promise.all(exits);
  await file.write(Buffer.from("next"), 0);
  expect(readFileSync(file.path).toString("latin1", 0, 4)).toBe("next");
});

test("space is reserved where the system can", async () => {
  const file = await open(join(base, "reserved"), "w");
  onTestFinished(() => file.close());
  const isPossible = loadFallocate() !== undefined;
  expect(await fallocate(file, 8192)).toBe(isPossible);
  expect((await file.stat()).size).toBe(isPossible ? 8192 : 0);
});

test("zlib gets its options, and its errors arrive", async () => {
  const packed = await zlibCall("gzip", Buffer.from("some text").subarray(5), { level: 0 });
  expect([String(gunzipSync(packed)), packed.includes("text")]).toEqual(["text", true]);
  await expect(zlibCall("zstdDecompress", packed)).rejects.toMatchObject({
    code: expect.stringContaining("ZSTD"),
  });
});

test("the threads end with their last user", async () => {
  await nodeFileSystem.list(base);
  const exits = [...workers].map((worker) => once(worker, "exit"));
  release();
  await Promise.all(exits);
  await nodeFileSystem.list(base);
  expect([exits.length > 0, workers.size]).toEqual([true, 0]);
  release = useIoThreads();
});

function makePipe(name: string): string {
  execFileSync("mkfifo", [name], { cwd: base });
  return join(base, name);
}
