import { createHash } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BackendError, REPLACE_MEMBER } from "@kvorum/backends/define";

const FILE = "CLOSED";

/**
 * RocksDB takes damage near the end of its list of tables (`MANIFEST-…`) for a write that a power loss
 * cut short, and goes on without the tables that stood there. So the hash of that list is kept while
 * the store is closed:
 *
 *     MANIFEST-000005 <SHA-256 in hexadecimal>
 */
export function writeMark(directory: string): void {
  const name = readFileSync(join(directory, "CURRENT"), "latin1").trim();
  writeFileSync(join(directory, FILE), `${name} ${hashOf(join(directory, name))}`);
}

/** @throws BackendError "CORRUPT" when the list is not what it was */
export function checkMark(directory: string): void {
  const [, name, hash] = /^(MANIFEST-\d+) (\w{64})$/.exec(readIfThere(join(directory, FILE))) ?? [];
  // The mark of an earlier list, which a power loss brought back, says nothing.
  if (name === undefined || readIfThere(join(directory, "CURRENT")).trim() !== name) return;
  const path = join(directory, name);
  if (hashOf(path) === hash) return;
  throw new BackendError(
    "CORRUPT",
    `${path} has changed since the store was closed: ${REPLACE_MEMBER}`,
  );
}

/** An open store has no mark: its list changes all the time. */
export function removeMark(directory: string): void {
  rmSync(join(directory, FILE), { force: true });
}

function hashOf(path: string): string {
  return createHash("sha256").update(readFileSync(path)).digest("hex");
}

function readIfThere(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    throw error;
  }
}
