import { readSync } from "node:fs";
import type { HintedFile, ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { FIRST_MAP, MAP_ENTRY_BYTES, mapPeriodOf, readUint32 } from "./page-format.ts";

/**
 * Has the OS prefetch what a step of `incremental_vacuum` reads. A step moves the file's last pages
 * to free pages, and updates the parent of each. Pointer maps give the parents: page 2 is the first
 * map, and each describes the pages up to the next map.
 *
 *     entry = kind (1) | the page that names it, or 0 (4)
 *
 * These are only hints, so SQLite's WAL is ignored. Source: SQLite, "Database File Format", 1.8.
 */
export function prefetchVacuum(
  by: ReadAhead,
  file: HintedFile,
  { pageCount, stepPages }: { readonly pageCount: number; readonly stepPages: number },
): void {
  const { descriptor, pageBytes } = file;
  const period = mapPeriodOf(pageBytes);
  // The pointer maps among the last pages are dropped too, but SQLite doesn't count them as moved.
  const count = stepPages + Math.ceil(stepPages / (period - 1));
  const first = Math.max(FIRST_MAP, pageCount - count + 1);
  by.advise(descriptor, (first - 1) * pageBytes, count * pageBytes);
  const entries = Buffer.alloc(pageBytes);
  const parents: number[] = [];
  for (let map = first - ((first - FIRST_MAP) % period); map <= pageCount; map += period) {
    readSync(descriptor, entries, 0, pageBytes, (map - 1) * pageBytes);
    for (let page = Math.max(first, map + 1); page < map + period && page <= pageCount; page++) {
      const parent = readUint32(entries, (page - map - 1) * MAP_ENTRY_BYTES + 1);
      if (parent > 0 && parent < first) parents.push(parent - 1);
    }
  }
  by.advisePages(file, Float64Array.from(new Set(parents)).sort());
}
