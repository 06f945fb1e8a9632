import * as fs from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { isLinux, openFilesIn, PATIENCE, spyOnHandles } from "../format/test-files.ts";
import { BEHIND_BYTES, HeldFiles } from "./held-files.ts";

vi.mock("node:fs/promises", { spy: true });
vi.mock("node:timers/promises", { spy: true });

const [FREE_STEP_BYTES, URGENT_STEP_BYTES] = [2 << 20, 32 << 20];
const SIZE_BYTES = 4 * FREE_STEP_BYTES;

describe.skipIf(!isLinux)("held files", () => {
  let directory: string;
  let held: HeldFiles;
  let path: string;
  const cuts = spyOnHandles("truncate");
  const sizes = () => cuts().mock.calls.map(([size]) => size / FREE_STEP_BYTES);

  async function holdNew(name: string): Promise<string> {
    const made = join(directory, name);
    fs.writeFileSync(made, Buffer.alloc(SIZE_BYTES, 1));
    await held.hold(made);
    return made;
  }

  /** Resolves when the files have been looked at once more. */
  async function freeAnother(): Promise<void> {
    const other = await holdNew("other");
    fs.rmSync(other);
    await vi.waitFor(() => expect(openFilesIn(directory)).not.toContain("other"), PATIENCE);
  }

  beforeEach(async () => {
    directory = fs.realpathSync(scratchDirectory("held"));
    held = new HeldFiles();
    path = await holdNew("1.blob");
  });
  afterEach(async () => {
    await held.close();
  });

  test("a removed file is freed in steps, and so is a later one", async () => {
    fs.rmSync(path);
    await vi.waitFor(() => expect(openFilesIn(directory)).toEqual([]), PATIENCE);
    expect(sizes()).toEqual([3, 2, 1, 0]);
    fs.rmSync(await holdNew("2.blob"));
    await vi.waitFor(() => expect(sizes()).toEqual([3, 2, 1, 0, 3, 2, 1, 0]), PATIENCE);
  });

  test("files are freed in large steps once much more was removed meanwhile", async () => {
    // A look that is under way during the two removals would find only the second.
    await held.close();
    const look = Promise.withResolvers<void>();
    vi.mocked(delay).mockReturnValueOnce(look.promise);
    held = new HeldFiles();
    await held.hold(path);
    const [second, later] = [await holdNew("2.blob"), await holdNew("3.blob")];
    fs.truncateSync(second, 2 * URGENT_STEP_BYTES);
    fs.truncateSync(later, BEHIND_BYTES);
    cuts().mockImplementationOnce(async () => fs.rmSync(later));
    for (const file of [path, second]) fs.rmSync(file);
    look.resolve();
    const expected = [3, 2, 1, 0, URGENT_STEP_BYTES / FREE_STEP_BYTES, 0];
    await vi.waitFor(() => expect(sizes().slice(0, 6)).toEqual(expected), PATIENCE);
  });

  test("a file that a copy of the store links to stays whole until the copy is gone", async () => {
    const link = join(directory, "copy");
    fs.linkSync(path, link);
    fs.rmSync(path);
    await freeAnother();
    expect(fs.statSync(link).size).toBe(SIZE_BYTES);
    cuts().mockClear();
    fs.rmSync(link);
    await vi.waitFor(() => expect(sizes()).toEqual([3, 2, 1, 0]), PATIENCE);
  });

  test("no file is held where the file system has no link counts", async () => {
    vi.mocked(stat).mockResolvedValueOnce({ nlink: 0 } as fs.Stats);
    await holdNew("2.blob");
    expect(openFilesIn(directory)).toEqual(["1.blob"]);
  });

  test("a file that NFS hides instead of removing it is released", async () => {
    fs.renameSync(path, join(directory, ".nfs000000000012ab3400000001"));
    await vi.waitFor(() => expect(openFilesIn(directory)).toEqual([]), PATIENCE);
    expect(sizes()).toEqual([]);
  });

  test("a file that is still being read stays whole, and is released", async () => {
    const reader = fs.openSync(path, "r");
    fs.rmSync(path);
    await freeAnother();
    expect(fs.fstatSync(reader).size).toBe(SIZE_BYTES);
    fs.closeSync(reader);
    expect(openFilesIn(directory)).toEqual([]);
  });

  test("a file that can't be truncated is released, and the others are still held", async () => {
    await holdNew("2.blob");
    cuts().mockRejectedValueOnce(new Error("EIO"));
    fs.rmSync(path);
    await vi.waitFor(() => expect(openFilesIn(directory)).toEqual(["2.blob"]), PATIENCE);
  });

  test("a close leaves no file open and truncates none that still has a name", async () => {
    await held.hold(path);
    expect(openFilesIn(directory)).toEqual(["1.blob"]);
    await held.close();
    expect(openFilesIn(directory)).toEqual([]);
    expect(fs.statSync(path).size).toBe(SIZE_BYTES);
  });
});
