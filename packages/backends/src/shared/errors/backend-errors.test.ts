import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { REPAIR_MEMBER, withoutRemedy } from "@kvorum/base";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { loadEngine } from "../../engines/load-engine.ts";
import { BackendError } from "../../port/port.ts";
import { toBackendError, toEngineError } from "./backend-errors.ts";
import { receivedError, sentError } from "./sent-error.ts";

test.each([
  ["No such device: Attempting to setup locks", 19, true],
  ["IO error: db/000005.ldb: No such device", "LEVEL_IO_ERROR", true],
  ["disk I/O error", "SQLITE_IOERR_SHMMAP", true],
  ["disk I/O error", "SQLITE_IOERR_WRITE", false],
  ["IO error: db/000005.ldb: No such device or address", "LEVEL_IO_ERROR", false],
])("%s (%s) tells of a file system that maps no files: %s", (text, code, isTold) => {
  const { message } = toBackendError(Object.assign(new Error(text), { code }), "db");
  expect(message.includes("map files into memory")).toBe(isTold);
});

test.each([
  [13, "database or disk is full", "NO_SPACE"],
  [779, "database disk image is malformed", "CORRUPT"],
  [26, "file is not a database", "CORRUPT"],
  [5, "database is locked", "LOCKED"],
  [778, "disk I/O error", "IO"],
])("node:sqlite's result code %i (%s) is %s", (errcode, text, code) => {
  const error = Object.assign(new Error(text), { code: "ERR_SQLITE_ERROR", errcode });
  expect(toBackendError(error, "db").code).toBe(code);
});

test("an engine's own BackendError names the directory, once", () => {
  const named = toEngineError(new BackendError("NO_SPACE", "full"), "/data");
  expect(named).toMatchObject({ code: "NO_SPACE", message: "/data: full" });
  expect(toEngineError(named, "/data")).toBe(named);
});

test.each([
  ['near "FORM": syntax error', "SQLITE_ERROR", "IO"],
  ["cannot rollback - no transaction is active", "SQLITE_ERROR", "IO"],
  ["file is not a database", "SQLITE_NOTADB", "IO"],
  ["MDB_INVALID: File is not an LMDB file", -30793, "IO"],
  ["MDB_INCOMPATIBLE: Operation and DB incompatible, or DB flags changed", -30784, "IO"],
  ["MDB_VERSION_MISMATCH: Database environment version mismatch", -30794, "ENGINE"],
  ["Corruption: VersionEdit: unknown tag", "LEVEL_CORRUPTION", "IO"],
  ["Corruption: Corrupt or unsupported format_version: 9", undefined, "IO"],
  ["Corruption: IO error: While open a file: 12.sst: Too many open files", undefined, "IO"],
  ["Corruption: IO error: No such file or directory: 12.sst", undefined, "CORRUPT"],
  ["Corruption: 12.sst: Input/output error", "LEVEL_CORRUPTION", "IO"],
  ["Corruption: 12.sst: I/O error", "LEVEL_CORRUPTION", "IO"],
  ["IO error: 12.log: Quota exceeded", "LEVEL_IO_ERROR", "NO_SPACE"],
  ["Corruption: block checksum mismatch", "LEVEL_CORRUPTION", "CORRUPT"],
  ["database disk image is malformed", "SQLITE_CORRUPT", "CORRUPT"],
])("a module's error is corruption only if that is proven: %s", (text, code, expected) => {
  const error = toEngineError(Object.assign(new Error(text), { code }), "db");
  expect(error.code).toBe(expected);
  expect(error.message.includes("replace this member")).toBe(expected === "CORRUPT");
});

test("the remedy follows the library's message, and stays apart across threads", () => {
  const error = toBackendError(new Error("Corruption: 2 missing files; e.g.: 5.ldb"), "db");
  const passedOn = toEngineError(receivedError(sentError(error, "db")), "/data");
  const reason = "/data: db: the stored data is corrupt: Corruption: 2 missing files; e.g.: 5.ldb";
  expect(passedOn).toMatchObject({ message: `${reason}; ${REPAIR_MEMBER}`, remedy: REPAIR_MEMBER });
  expect(withoutRemedy(passedOn)).toBe(reason);
});

test("a module that writes the remedy into its message has the same reason", () => {
  const error = new BackendError("CORRUPT", `a frame is corrupt; ${REPAIR_MEMBER}`);
  expect(withoutRemedy(error)).toBe("a frame is corrupt");
});

test("sqlite names a path that is too long for it, also behind a link", async () => {
  const parent = scratchDirectory("long-path");
  const deep = join(parent, ...Array.from({ length: 3 }, () => "é".repeat(90)));
  mkdirSync(deep, { recursive: true });
  symlinkSync(deep, join(parent, "link"));
  const engine = await loadEngine("sqlite");
  for (const directory of [deep, join(parent, "link")]) {
    await expect(engine.open({ directory })).rejects.toThrow(/\d+ bytes is too long for SQLite/);
  }
  const refused = Object.assign(new Error("unable to open"), { code: "SQLITE_CANTOPEN" });
  expect(toEngineError(refused, deep).message).toContain("too long");
  expect(toEngineError(refused, parent).message).not.toContain("too long");
});
