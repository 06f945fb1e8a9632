import { createHash } from "node:crypto";
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { BackendError, REPAIR_MEMBER } from "@kvorum/backends/define";

const FILE = "CLOSED";

/**
 * Records the hash of the manifest (`MANIFEST-…`) while the store is closed. RocksDB mistakes
 * corruption near the manifest's end for a torn write, and continues without the tables listed
 * there. The mark's format:
 *
 *     MANIFEST-000005 <SHA-256 in hexadecimal>
 */
export function writeMark(directory: string): void {
  const name = readFileSync(join(directory, "CURRENT"), "latin1").trim();
  writeFileSync(join(directory, FILE), `${name} ${hashOf(join(directory, name))}`);
}

/** @throws BackendError "CORRUPT" when the list is not what it was, or not the last one */
export function checkMark(directory: string): void {
  const [, name, hash] = /^(MANIFEST-\d+) (\w{64})$/.exec(readIfThere(join(directory, FILE))) ?? [];
  const current = readIfThere(join(directory, "CURRENT")).trim();
  // The mark of an earlier manifest is irrelevant. RocksDB itself reports a corrupt CURRENT.
  if (name === undefined || numberOf(name) < numberOf(current) || numberOf(current) === 0) return;
  const path = join(directory, name);
  if (name === current && hashOf(path) !== hash) {
    const text = `${path} has changed since the store was closed`;
    throw new BackendError("CORRUPT", text, { remedy: REPAIR_MEMBER });
  }
  // This happens when a backup is copied over the store. RocksDB would remove the later tables and
  // replay the newest log, which makes the result look intact.
  const later = readdirSync(directory).find((other) => numberOf(other) > numberOf(current));
  if (later === undefined) return;
  throw new BackendError(
    "CORRUPT",
    `${directory} was closed, but has ${later} beside ${current}: two copies are mixed`,
    { remedy: `copy one of them into an empty directory; otherwise ${REPAIR_MEMBER}` },
  );
}

/** A manifest's number; 0 for any other file. */
function numberOf(name: string): number {
  return Number(/^MANIFEST-(\d+)$/.exec(name)?.[1] ?? 0);
}

/** An open store has no mark: its list changes all the time. Durable. */
export function removeMark(directory: string): void {
  if (!existsSync(join(directory, FILE))) return;
  rmSync(join(directory, FILE), { force: true });
  const descriptor = openSync(directory, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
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
