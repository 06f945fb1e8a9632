import { MemoryFileSystem } from "@kvorum/base";
import { expect, test } from "vitest";
import { secureLog } from "./secure-log.ts";

test("a start on a full disk reclaims the space of its leftovers, and leaves none", async () => {
  const fs = new MemoryFileSystem();
  const segment = "0000000000000000-0000000000000000.wal";
  await fs.makeDirectory("/wal");
  for (const name of [segment, "1.tmp"]) await fs.writeFile(`/wal/${name}`, Buffer.alloc(64, 1));
  fs.inject({ operation: "write", code: "ENOSPC", pathPart: "0.tmp" });
  await expect(secureLog(fs, "/wal")).rejects.toMatchObject({ code: "NO_SPACE" });
  expect(await fs.list("/wal")).toEqual([segment]);
});
