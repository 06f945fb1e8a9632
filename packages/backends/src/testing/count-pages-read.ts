import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect, vi } from "vitest";
import { ReadAhead } from "../shared/prefetch/read-ahead.ts";

export interface PagesRead {
  readonly all: number;
  /** Those for which no hint was given before. */
  readonly unasked: number;
  readonly advised: number;
}

/** Counts the pages that `work` reads from files, and those that it gives hints for. */
export function countPagesRead(
  work: (readAhead: ReadAhead) => void,
  { pageBytes, isCold = true }: { readonly pageBytes: number; readonly isCold?: boolean },
): PagesRead {
  const pagesOf = (at: number, bytes: number): number[] =>
    Array.from({ length: Math.floor(bytes / pageBytes) }, (_, i) => at / pageBytes + i);
  const advised = new Set<number>();
  const [all, unasked] = [[] as number[], [] as number[]];
  let blocks = 0;
  const readAhead = new ReadAhead({
    warn: expect.fail,
    advise(_, at, bytes) {
      for (const page of pagesOf(at, bytes)) advised.add(page);
    },
    diskReads: () => (isCold ? blocks++ : 0),
  });
  readAhead.isReadingDisk();
  const { readSync } = fs;
  const spy = vi.spyOn(fs, "readSync").mockImplementation(((...call: Positioned) => {
    const pages = pagesOf(call[4], call[3]);
    all.push(...pages);
    unasked.push(...pages.filter((page) => !advised.has(page)));
    return readSync(...call);
  }) as typeof readSync);
  syncBuiltinESMExports();
  try {
    work(readAhead);
  } finally {
    spy.mockRestore();
    syncBuiltinESMExports();
  }
  return { all: all.length, unasked: unasked.length, advised: advised.size };
}

type Positioned = [fd: number, into: Buffer, offset: number, length: number, position: number];
