// Changes the ids of the whole process, and on Linux its capabilities.
import { readdirSync, readFileSync } from "node:fs";
import { promisify } from "node:util";
import { linuxFunction } from "@kvorum/base/node";
import type { Owner } from "./owner.js";

/** Source: linux/capability.h. */
const CAPABILITY_VERSION_3 = 0x2008_0522;
const DAC_READ_SEARCH = 1 << 2;
/** Source: libuv's threadpool.c. */
const POOL_THREADS = { initial: 4, max: 1024 } as const;
/** One or two rounds are usual, since idle threads take turns. */
const ROUNDS_MAX = 1000;

/**
 * @returns a function that restores the caller's ids, and with them root's capabilities
 * @throws if the caller may not; the ids are then unchanged
 */
export function takeIds(owner: Owner): () => void {
  const [uid, gid, groups] = [process.geteuid!(), process.getegid!(), process.getgroups!()];
  process.setgroups!([owner.gid]);
  const resume = (): void => {
    process.seteuid!(uid);
    process.setegid!(gid);
    process.setgroups!(groups);
  };
  try {
    process.setegid!(owner.gid);
    process.seteuid!(owner.uid);
    return resume;
  } catch (error) {
    resume();
    throw error;
  }
}

/**
 * Like `takeIds`, but keeps CAP_DAC_READ_SEARCH. The process then passes every directory and reads
 * every file, while the kernel lets it write and remove only what the owner can.
 *
 * Capabilities belong to a thread, and new threads inherit them. Of the existing ones, libuv's pool
 * opens files too. No call can be sent to a certain thread of it, so calls are repeated until all
 * have had one.
 * @throws without 64-bit Linux, koffi, or that capability, which containers often lack
 */
export async function takeIdsAndRead(owner: Owner): Promise<() => void> {
  const capget = linuxFunction("int capget(const uint32_t *, _Out_ uint32_t *)");
  const capset = linuxFunction("int capset(const uint32_t *, const uint32_t *)");
  if (capget === undefined || capset === undefined) throw new Error("this is not 64-bit Linux");
  const resume = takeIds(owner);
  try {
    const header = Uint32Array.of(CAPABILITY_VERSION_3, 0);
    // The effective, permitted and inheritable sets; first the low words, then the high ones.
    const sets = new Uint32Array(6);
    const isRead = capget(header, sets) === 0;
    sets[0] = DAC_READ_SEARCH;
    if (!isRead || capset(header, sets) !== 0) throw new Error("root lacks CAP_DAC_READ_SEARCH");
    const inPool = promisify(capset.async) as (header: unknown, sets: unknown) => Promise<number>;
    const threads = poolThreads();
    for (let round = 0; readingThreads() < 1 + threads; round++) {
      if (round === ROUNDS_MAX) throw new Error("not all threads got CAP_DAC_READ_SEARCH");
      await Promise.all(Array.from({ length: threads }, () => inPool(header, sets)));
    }
    return resume;
  } catch (error) {
    resume();
    throw error;
  }
}

function poolThreads(): number {
  const given = process.env.UV_THREADPOOL_SIZE;
  if (given === undefined) return POOL_THREADS.initial;
  return Math.min(Number.parseInt(given, 10) >>> 0 || 1, POOL_THREADS.max);
}

function readingThreads(): number {
  const capable = new RegExp(`^CapEff:\\s+0*${DAC_READ_SEARCH.toString(16)}$`, "m");
  return readdirSync("/proc/self/task").filter((thread) =>
    capable.test(readFileSync(`/proc/self/task/${thread}/status`, "latin1")),
  ).length;
}
