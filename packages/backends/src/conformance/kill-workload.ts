import assert from "node:assert/strict";
import { createPrng } from "@kvorum/base";
import type { Backend, Op } from "../port.js";
import { assertRecords, textRecord } from "./assertions.js";
import { collectNow } from "./context.js";
import { noise, revisionKey } from "./model.js";

/**
 * The stores of the killed process: one that only takes commits, one that is defragmented all
 * along.
 */
export const KILLED_STORES = ["committed", "defragmented"] as const;

export type KilledStore = (typeof KILLED_STORES)[number];

const COUNTER_KEY = Buffer.from("consistent_index");

/** Commits whose records still stand; older ones were deleted. */
const KEPT_COMMITS = 4;

/**
 * Commit number `number` of the killed process: it writes records, deletes those of an older commit
 * and sets a counter, all from the seed alone. So the counter that is found after a kill determines
 * exactly which records must exist.
 */
export function workloadOps(seed: number, number: number): Op[] {
  const ops = recordsOf(seed, number);
  const old = number - KEPT_COMMITS;
  if (old > 0) for (const op of recordsOf(seed, old)) ops.push({ ...op, value: undefined });
  const value = Buffer.alloc(8);
  value.writeBigUInt64BE(BigInt(number));
  ops.push({ bucket: "meta", key: COUNTER_KEY, value });
  return ops;
}

/**
 * Asserts that a store is exactly as after some commit, and that is not before `settled`.
 * @returns the number of that commit
 */
export async function checkKilled(
  store: Backend,
  { name, seed, settled }: { name: KilledStore; seed: number; settled: number },
): Promise<number> {
  const counter = store.get("meta", COUNTER_KEY);
  const found = counter === undefined ? 0 : Number(Buffer.from(counter).readBigUInt64BE());
  assert.ok(found >= settled, `commit ${settled} settled, but the ${name} store is at ${found}`);
  const expected = workloadState(seed, found).map(textRecord);
  assertRecords(
    await collectNow(store, "key"),
    expected,
    `the ${name} store after commit ${found}`,
  );
  return found;
}

/** All records of bucket "key" after commit `number`, in order. */
function workloadState(seed: number, number: number): Op[] {
  const state: Op[] = [];
  for (let i = Math.max(1, number - KEPT_COMMITS + 1); i <= number; i++) {
    state.push(...recordsOf(seed, i));
  }
  return state;
}

function recordsOf(seed: number, number: number): Op[] {
  const prng = createPrng(seed + number);
  const count = 20 + prng.below(300);
  const ops: Op[] = [];
  for (let sub = 0; sub < count; sub++) {
    const large = prng.below(200) === 0;
    const length = large ? 50_000 : prng.below(400);
    ops.push({ bucket: "key", key: revisionKey(number, sub), value: noise(length, number + sub) });
  }
  return ops;
}
