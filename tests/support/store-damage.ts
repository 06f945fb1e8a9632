import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Ways to damage the store of a stopped member, whatever its engine. */

/** The directory that engine.json names. */
export function storeOf(dataDir: string): string {
  const file = readFileSync(join(dataDir, "member", "engine.json"), "utf8");
  return join(dataDir, "member", JSON.parse(file).directory ?? "db");
}

/** The files of the store that hold `mark`. @throws Error if there is none */
function filesWith(dataDir: string, mark: Buffer): string[] {
  const directory = storeOf(dataDir);
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => readFileSync(path).includes(mark));
  if (paths.length === 0) throw new Error(`no file in ${directory} holds the mark`);
  return paths;
}

/** Changes one bit of each copy of `mark`, which must not be compressible. */
export function flipValue(dataDir: string, mark: Buffer): void {
  for (const path of filesWith(dataDir, mark)) {
    const bytes = readFileSync(path);
    for (let at = bytes.indexOf(mark); at >= 0; at = bytes.indexOf(mark, at + 1)) bytes[at]! ^= 1;
    writeFileSync(path, bytes);
  }
}

export function truncateAtValue(dataDir: string, mark: Buffer): void {
  for (const path of filesWith(dataDir, mark)) truncateSync(path, readFileSync(path).indexOf(mark));
}

export function deleteStore(dataDir: string): void {
  rmSync(storeOf(dataDir), { recursive: true });
}

/** Puts the files of an earlier copy in the store's place. */
export function rollBackStore(dataDir: string, copy: string): void {
  deleteStore(dataDir);
  cpSync(copy, storeOf(dataDir), { recursive: true });
}
