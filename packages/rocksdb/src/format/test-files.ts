import { readdirSync, readlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { basename } from "node:path";
import { afterEach, beforeEach, type MockInstance, vi } from "vitest";

export const isLinux = process.platform === "linux";
if (!isLinux) console.log("skipped: the pace of RocksDB's files: it is kept only on Linux");

export const PATIENCE = { interval: 10 };

/** The names of the files in `directory` that the process has open, removed ones too. */
export function openFilesIn(directory: string): string[] {
  return readdirSync("/proc/self/fd")
    .map(pathOf)
    .filter((path) => path.startsWith(`${directory}/`))
    .map((path) => basename(path, " (deleted)"));
}

export function pathOf(descriptor: string | number): string {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    throw error;
  }
}

/** For each test of the suite. */
export function spyOnHandles(method: "truncate" | "datasync"): () => MockInstance {
  let spy: MockInstance;
  beforeEach(async () => {
    const handle = await open(process.execPath, "r");
    spy = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, method);
    await handle.close();
  });
  afterEach(() => spy.mockRestore());
  return () => spy;
}
