import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { lockDirectory } from "./directory-lock.ts";

vi.mock("./load-try-lock.ts", () => ({
  loadTryLock: () => () => {
    throw Object.assign(new Error("invalid argument"), { code: "EINVAL" });
  },
}));

test("a file system without locks is named as the cause", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-lock-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await expect(lockDirectory(directory)).rejects.toThrow(
    /lock can't be locked \(invalid argument\): .* give a directory on another one/,
  );
});
