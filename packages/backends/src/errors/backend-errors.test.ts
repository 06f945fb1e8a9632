import { expect, test } from "vitest";
import { BackendError } from "../port.js";
import { toBackendError, toEngineError } from "./backend-errors.js";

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
