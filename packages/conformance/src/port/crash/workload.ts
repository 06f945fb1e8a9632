// The records that a crashing process writes. A commit's records are derived from its number. So a
// few numbers describe a whole store, and tell exactly which records must exist after a crash.
import assert from "node:assert/strict";
import type { Backend, Bucket, Op } from "@kvorum/backends";
import { asBuffer } from "@kvorum/base";
import { assertBytes } from "../assertions.ts";
import { noise, revisionKey } from "../model.ts";

/** What a commit consists of. */
export interface Shape {
  readonly puts: number;
  readonly valueBytes: number;
  /**
   * Whether the commit also deletes the records of the newest earlier commit that still has any.
   */
  readonly deletes?: boolean;
  /**
   * Whether the commit overwrites one key with its number, as a member does with its applied index.
   */
  readonly setsIndex?: boolean;
}

/** The puts of one commit. */
interface Records {
  readonly commit: number;
  readonly count: number;
  readonly valueBytes: number;
}

/** Describes the whole content of a store. */
export interface State {
  readonly records: readonly Records[];
  /** The number of the last commit with `setsIndex`; 0 if there was none. */
  readonly index: number;
}

export const EMPTY: State = { records: [], index: 0 };

const INDEX_KEY = Buffer.from("consistent_index");

/** The operations of commit number `commit`, and the state that they lead to. */
export function nextCommit(
  state: State,
  shape: Shape,
  commit: number,
): { ops: Op[]; state: State } {
  const records = [...state.records];
  const ops: Op[] = [];
  const old = shape.deletes ? records.pop() : undefined;
  for (let i = 0; old !== undefined && i < old.count; i++) {
    ops.push({ bucket: bucketOf(i), key: revisionKey(old.commit, i), value: undefined });
  }
  const added = { commit, count: shape.puts, valueBytes: shape.valueBytes };
  if (added.count > 0) records.push(added);
  for (let i = 0; i < added.count; i++) {
    ops.push({ bucket: bucketOf(i), key: revisionKey(commit, i), value: valueAt(added, i) });
  }
  if (shape.setsIndex)
    ops.push({ bucket: "meta", key: INDEX_KEY, value: Buffer.from(`${commit}`) });
  return { ops, state: { records, index: shape.setsIndex ? commit : state.index } };
}

/**
 * Asserts that the store's content equals one of the allowed states, and returns that state.
 * @param allowed see `Ledger.allowed`
 */
export async function findState(store: Backend, allowed: readonly State[]): Promise<State> {
  const known = new Map(allowed.flatMap(({ records }) => records.map((one) => [one.commit, one])));
  const counts = await countRecords(store, known);
  const index = Number(Buffer.from(store.get("meta", INDEX_KEY) ?? []).toString());
  // A commit on which the store and all allowed states agree is left out of the message.
  const isAgreed = (commit: number) =>
    allowed.every(({ records }) =>
      records.some((one) => one.commit === commit && one.count === counts.get(commit)),
    );
  const found = describe(
    [...counts].filter(([commit]) => !isAgreed(commit)),
    index,
  );
  const expected = allowed.map((state) => {
    const disputed = state.records.filter(({ commit }) => !isAgreed(commit));
    return describe(
      disputed.map(({ commit, count }) => [commit, count]),
      state.index,
    );
  });
  const state = allowed[expected.indexOf(found)];
  if (state !== undefined) return state;
  const isPartial = [...counts].some(([commit, count]) => count < (known.get(commit)?.count ?? 0));
  const what = isPartial
    ? "the store holds part of a commit"
    : "the store lacks an acknowledged commit, or part of a commit";
  assert.fail(
    `${what}; apart from what is right:\n  found     ${found}\n  expected  ${expected.join("\n  or        ")}`,
  );
}

/** Counts the store's records by commit, and checks their values on the way. */
async function countRecords(
  store: Backend,
  known: ReadonlyMap<number, Records>,
): Promise<Map<number, number>> {
  const counts = new Map<number, number>();
  const view = await store.view();
  for (const bucket of ["key", "lease"] as const) {
    for await (const { keys, values } of view.scan(bucket)) {
      for (const [at, key] of keys.entries()) {
        const commit = Number(asBuffer(key).readBigUInt64BE(0));
        counts.set(commit, (counts.get(commit) ?? 0) + 1);
        const records = known.get(commit);
        if (records === undefined) continue;
        const expected = valueAt(records, Number(asBuffer(key).readBigUInt64BE(9)));
        assertBytes(values[at], expected, "a value in a scan");
        if (at % 100 === 0) assertBytes(store.get(bucket, key), expected);
      }
    }
  }
  await view.close();
  return counts;
}

function describe(counts: readonly (readonly [commit: number, count: number])[], index: number) {
  const sorted = counts.toSorted(([left], [right]) => left - right);
  const parts = sorted.map(([commit, count]) => `${count} records of commit ${commit}`);
  return [...parts, index === 0 ? "no index" : `the index of commit ${index}`].join(", ");
}

/**
 * Spreads a commit over two buckets, as a member does. This catches an engine that uses one
 * transaction per bucket.
 */
function bucketOf(i: number): Bucket {
  return i % 4 === 3 ? "lease" : "key";
}

function valueAt({ commit, valueBytes }: Records, i: number): Buffer {
  return noise(valueBytes, 1_000 * commit + i);
}
