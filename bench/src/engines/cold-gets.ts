import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { formatBytes } from "../report/format.ts";
import { awaitBackgroundWork, ownActivity } from "./background-work.ts";
import { PageCache } from "./page-cache.ts";
import type { EngineStep, StepContext, StepResult } from "./step.ts";

/** A member prefetches the records of all gets that arrive together. */
const GETS_AT_ONCE = 32;
/**
 * Pages that an engine has mapped or cached can't be evicted. So a store gives only one get for
 * this many bytes, which is what Linux maps at a page fault.
 */
const STORE_BYTES_PER_GET = 64 * 1024;
const GETS = { min: 192, max: 4096 };
/** A store of this size gives about a thousand gets. */
export const COLD_STORE_BYTES = 64e6;
/** Kvorum's engines check one get in 64 for a disk read, and prefetch from then on. */
const WARM_UP_GETS = { min: 64, max: 128 };
/** Less than half a page for each get means that most of them were served from memory. */
const READ_BYTES_PER_GET_MIN = 2048;

/**
 * Reads as from a store that is far larger than memory: its files are evicted before each batch of
 * gets, so no get profits from what the kernel has read around an earlier one. It throws BenchError
 * "MISSING" where the reads can't be made to come from a disk.
 */
export const COLD_GETS: EngineStep = {
  name: "get-cold",
  title: `gets from the disk, ${GETS_AT_ONCE} at a time: the store is evicted from memory`,
  needsControl: true,
  startsAnew: true,
  async run(context) {
    const { store, keyCount, commitRecords } = context;
    const cache = new PageCache();
    await store.fill(coldRecords(keyCount, store.recordBytes), commitRecords);
    await awaitBackgroundWork();
    // Closing releases the engine's caches and the pages that it has mapped.
    await store.close();
    const revisions = spreadOver(context);
    await store.reopen();
    return readCold(context, cache, revisions).finally(() => store.close());
  },
};

/** The records of the store for cold reads: up to five times as many as the other steps have. */
export function coldRecords(keyCount: number, recordBytes: number): number {
  return Math.max(keyCount, Math.min(5 * keyCount, Math.ceil(COLD_STORE_BYTES / recordBytes)));
}

/** Revisions at even distances, so that no two share a page or block, in random order. */
function spreadOver({ store, only, seed }: StepContext): number[] {
  const [records, storeBytes] = [store.revisions, store.diskBytes()];
  const gets = Math.min(GETS.max, records, Math.floor(storeBytes / STORE_BYTES_PER_GET));
  if (gets < GETS.min) {
    const stored = `${records} records in ${formatBytes(storeBytes)}`;
    // Only `advise` runs this step alone, and with a snapshot it takes no --keys.
    const remedy = only === undefined ? "give more --keys" : "--exceeds-memory uses a larger store";
    throw new BenchError("MISSING", `${stored} are too few for cold reads: ${remedy}`);
  }
  const prng = createPrng(seed);
  const revisions: number[] = [];
  for (let i = 0; i < gets; i++)
    revisions.splice(prng.below(i + 1), 0, Math.floor((i * records) / gets));
  return revisions;
}

async function readCold(
  { store, directory }: StepContext,
  cache: PageCache,
  revisions: number[],
): Promise<StepResult> {
  const batch = async (count: number) => {
    await new Promise<void>((resolve) => nodeClock.soon(resolve));
    cache.evict(directory);
    const before = ownActivity().readBytes;
    const times = await store.readTogether(revisions.splice(0, count));
    return { times, bytes: ownActivity().readBytes - before };
  };
  // An engine may check its files after it has opened them, which is no cost of a get.
  await awaitBackgroundWork();
  const { min, max } = WARM_UP_GETS;
  for (let i = 0; i < (store.backend.isCold === false ? max : min); i++) await batch(1);
  // The first prefetch may have to start a thread.
  await batch(1);
  await awaitBackgroundWork();
  const latenciesMs: number[] = [];
  let [ms, readBytes] = [0, 0];
  while (revisions.length >= GETS_AT_ONCE) {
    const { times, bytes } = await batch(GETS_AT_ONCE);
    latenciesMs.push(...times);
    ms += times.at(-1)!;
    readBytes += bytes;
  }
  const [count, readBytesPerGet] = [latenciesMs.length, readBytes / latenciesMs.length];
  if (readBytesPerGet >= READ_BYTES_PER_GET_MIN) {
    return { unit: "gets", count, ms, latenciesMs, figures: { readBytesPerGet } };
  }
  const read = formatBytes(Math.round(readBytesPerGet));
  throw new BenchError("MISSING", `a get read ${read} from the disk, so the store is in memory`);
}
