import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test, vi } from "vitest";
import { lockDirectory } from "./directory-lock.ts";

vi.mock("./load-try-lock.ts", () => ({
  loadTryLock: () => () => {
    throw Object.assign(new Error("invalid argument"), { code: "EINVAL" });
  },
}));

test("a file system without locks is named as the cause", async () => {
  const directory = scratchDirectory("lock");
  await expect(lockDirectory(directory)).rejects.toThrow(
    /lock can't be locked \(invalid argument\): .* give a directory on another one/,
  );
});
