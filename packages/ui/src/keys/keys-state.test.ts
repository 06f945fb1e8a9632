import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { prefixEnd } from "../api/bytes.js";
import { CallError, Code } from "../api/call-error.js";
import type { Diagnostics } from "../api/diagnostics.js";
import type { GuardedWrites } from "../api/guarded-writes.js";
import type { KeysRequest, KeyValue, Store } from "../api/store.js";
import { KeysState } from "./keys-state.js";

const KEYS = ["a1", "b1", "c1"].map((key) => ({ key }) as KeyValue);

/** The page of a user who may read `user.prefixes`; undefined: all keys. */
function pageOf(user: { prefixes: readonly string[] | undefined }) {
  const allowed = () => user.prefixes?.map((start) => ({ start, end: prefixEnd(start) }));
  const keys = async ({ start, end }: KeysRequest) => {
    if (allowed()?.some((range) => range.start === start && range.end === end) === false) {
      throw new CallError(Code.permissionDenied, "permission denied");
    }
    const found = KEYS.filter(({ key }) => key >= start && (end === "\0" || key < end));
    return { keys: found, hasMore: false, revision: 1, count: 0 };
  };
  const state = new KeysState({
    clock: new SimulatedClock(),
    store: { keys } as unknown as Store,
    writes: {} as GuardedWrites,
    diagnostics: {} as Diagnostics,
    hasLease: async () => false,
    readable: async () => allowed(),
  });
  const rows = () => state.tree.value.rows.value.map((row) => ("key" in row ? row.key : row.kind));
  return { state, rows };
}

test("a refresh follows the user's permissions, in the tree and in the search", async () => {
  const user: Parameters<typeof pageOf>[0] = { prefixes: undefined };
  const { state, rows } = pageOf(user);
  const steps = [
    { prefixes: ["a"], shown: ["a1"] },
    { prefixes: ["a", "b"], shown: ["a1", "b1"] },
    { prefixes: ["b"], shown: ["b1"] },
    { prefixes: undefined, shown: ["a1", "b1", "c1"] },
  ];
  await state.searchAnywhere();
  for (const { prefixes, shown } of steps) {
    user.prefixes = prefixes;
    await state.refresh();
    await expect.poll(rows).toEqual(shown);
    expect(state.partSearch.value?.matches.value).toEqual(shown);
  }
  user.prefixes = [];
  await state.refresh();
  await expect.poll(rows).toEqual(["failed"]);
});

test.each(["5x", "-1", "99999999999999999999"])("nothing is read at revision %s", async (typed) => {
  const { state } = pageOf({ prefixes: undefined });
  const { tree } = state;
  const before = tree.value;
  state.revision.value = typed;
  await state.refresh();
  await state.searchAnywhere();
  expect(tree.value).toBe(before);
  expect(state.partSearch.value).toBeUndefined();
});
