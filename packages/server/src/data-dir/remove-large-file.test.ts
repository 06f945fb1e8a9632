import { FREE_STEP_BYTES, MemoryFileSystem } from "@kvorum/base";
import { beforeEach, expect, test, vi } from "vitest";
import { removeLargeFile } from "./remove-large-file.ts";

const PATH = "/snap/tmp1";
let fs: MemoryFileSystem;

beforeEach(async () => {
  fs = new MemoryFileSystem({ seed: 1 });
  await fs.makeDirectory("/snap");
  await fs.writeFile(PATH, Buffer.alloc(2 * FREE_STEP_BYTES));
});

test("a removal does not wait for its steps, whose failure spares a new file of that name", async () => {
  const file = await fs.open(PATH, "read-write");
  const close = vi.spyOn(file, "close");
  const failures: ((error: Error) => void)[] = [];
  vi.spyOn(file, "truncate").mockReturnValue(new Promise((_, reject) => failures.push(reject)));
  vi.spyOn(fs, "open").mockResolvedValueOnce(file);
  await removeLargeFile(fs, PATH);
  expect(await fs.list("/snap")).toEqual([]);
  await fs.writeFile(PATH, Buffer.of(1));
  await vi.waitFor(() => expect(file.truncate).toHaveBeenCalled());
  failures[0]!(new Error("EIO"));
  await vi.waitFor(() => expect(close).toHaveResolved());
  expect(await fs.list("/snap")).toEqual(["tmp1"]);
});

test.each(["open", "syncDirectory"] as const)(
  "a file is removed although %s fails",
  async (call) => {
    vi.spyOn(fs, call).mockRejectedValue(new Error("EMFILE"));
    await removeLargeFile(fs, PATH);
    expect(await fs.list("/snap")).toEqual([]);
  },
);

test("a missing file is an error", async () => {
  await expect(removeLargeFile(fs, "/snap/other")).rejects.toMatchObject({ code: "ENOENT" });
});
