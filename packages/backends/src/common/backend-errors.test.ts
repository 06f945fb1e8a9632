import { expect, test } from "vitest";
import { toBackendError } from "./backend-errors.js";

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
