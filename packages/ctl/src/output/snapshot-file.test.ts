import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { claimFile } from "@kvorum/backends";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { writeSnapshotFile } from "./snapshot-file.ts";

test("a save replaces a leftover file, but not that of a save in progress", async () => {
  const directory = scratchDirectory("save");
  const path = join(directory, "backup.db");
  writeFileSync(`${path}.part`, "left by a kill");
  const refuseSecond = async () => {
    const second = writeSnapshotFile(path, async function* () {
      yield Buffer.from("second");
    });
    await expect(second).rejects.toThrow("another process is saving to");
  };
  const { rename } = nodeFileSystem;
  const renaming = vi.spyOn(nodeFileSystem, "rename");
  onTestFinished(() => renaming.mockRestore());
  renaming.mockImplementationOnce((from, to) => refuseSecond().then(() => rename(from, to)));
  await writeSnapshotFile(path, async function* () {
    yield Buffer.from("first ");
    await refuseSecond();
    yield Buffer.from("whole");
  });
  expect(readFileSync(path, "utf8")).toBe("first whole");
  expect(readdirSync(directory)).toEqual(["backup.db"]);
});

test("a file that has replaced the partial one does not become the backup", async () => {
  const directory = scratchDirectory("save");
  const path = join(directory, "backup.db");
  writeFileSync(path, "older");
  const saving = writeSnapshotFile(path, async function* (partial) {
    yield Buffer.from("newer");
    rmSync(partial);
    writeFileSync(partial, "");
  });
  await expect(saving).rejects.toThrow("another process has replaced");
  expect(readFileSync(path, "utf8")).toBe("older");
  expect(readdirSync(directory), "the other save goes on").toContain("backup.db.part");
});

test("a save that loses its new file to another one closes it", async () => {
  const directory = scratchDirectory("save");
  const { open } = nodeFileSystem;
  const opening = vi.spyOn(nodeFileSystem, "open");
  onTestFinished(() => opening.mockRestore());
  let closing: unknown;
  opening.mockImplementationOnce(async (path, mode) => {
    const file = await open(path, mode);
    closing = vi.spyOn(file, "close");
    onTestFinished(claimFile(path)!);
    return file;
  });
  const saving = writeSnapshotFile(join(directory, "backup.db"), async function* () {});
  await expect(saving).rejects.toThrow("another process is saving to");
  expect(closing).toHaveBeenCalledOnce();
});
