import { MemoryFileSystem } from "@kvorum/base";
import { describe, expect, it } from "vitest";
import { dataDirPaths } from "../data-dir-paths.ts";
import {
  readCorruptionNote,
  removeCorruptionNote,
  writeCorruptionNote,
} from "./corruption-note.ts";

const SEEN = { error: "a wrong checksum", timeMs: 1_000 };

async function emptyDirectory() {
  const location = { fs: new MemoryFileSystem(), dataDir: dataDirPaths("/data") };
  await location.fs.makeDirectory(location.dataDir.memberDirectory);
  return location;
}

describe("the corruption note", () => {
  it("is read as it was written, until it is removed", async () => {
    const location = await emptyDirectory();
    await removeCorruptionNote(location);
    await writeCorruptionNote(location, SEEN);
    expect(await readCorruptionNote(location)).toEqual({ ...SEEN, directory: "db" });
    await removeCorruptionNote(location);
    expect(await readCorruptionNote(location)).toBeUndefined();
  });

  it("says nothing about a store that has replaced the corrupt one", async () => {
    const { fs, dataDir } = await emptyDirectory();
    await writeCorruptionNote({ fs, dataDir }, SEEN);
    const replaced = { ...dataDir, engineDirectory: "/data/member/db-00000000000000071" };
    expect(await readCorruptionNote({ fs, dataDir: replaced })).toBeUndefined();
  });

  it.each(["", '{"error":"a wr', "null", '{"error":7}'])("counts when it is %j", async (text) => {
    const location = await emptyDirectory();
    await location.fs.writeFile("/data/member/corruption", Buffer.from(text));
    expect(await readCorruptionNote(location)).toMatchObject({ directory: "db" });
  });
});
