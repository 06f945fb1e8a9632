import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { writeSnapshotFile } from "./snapshot-file.js";

test("a save takes the place of a leftover, and not of one that is under way", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-save-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "backup.db");
  writeFileSync(`${path}.part`, "left by a kill");
  await writeSnapshotFile(path, async function* () {
    yield Buffer.from("first ");
    const second = writeSnapshotFile(path, async function* () {
      yield Buffer.from("second");
    });
    await expect(second).rejects.toThrow("another process is saving to");
    yield Buffer.from("whole");
  });
  expect(readFileSync(path, "utf8")).toBe("first whole");
  expect(readdirSync(directory)).toEqual(["backup.db"]);
});
