import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BUCKETS } from "@kvorum/backends/define";
import { hasData, isThere } from "../format/refuse-partial.ts";

/**
 * Lets RocksDB start over if a kill or a full disk interrupted the creation of a store before its
 * first options file was written. The library refuses a store without that file. A store that was
 * ever open names all buckets in its manifest.
 * @throws errors of the file system
 */
export function forgetUnfinished(directory: string): void {
  if (!isThere(join(directory, "CURRENT"))) return;
  const names = readdirSync(directory);
  if (names.some((name) => /^(OPTIONS-\d+|CLOSED)$/.test(name)) || hasData(directory)) return;
  const lists = names.filter((name) => /^MANIFEST-\d+$/.test(name));
  const isWhole = (name: string) => readFileSync(join(directory, name)).includes(BUCKETS.at(-1)!);
  if (lists.length === 0 || lists.some(isWhole)) return;
  const emptyLogs = names.filter((name) => /^\d+\.log$/.test(name));
  for (const name of [...emptyLogs, "CURRENT", ...lists]) rmSync(join(directory, name));
}
