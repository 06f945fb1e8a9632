import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { prefixEnd } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import type { Diagnostics } from "../api/diagnostics.ts";
import type { GuardedWrites } from "../api/guarded-writes.ts";
import type { KeyRange, KeysRequest, KeyValue, Store } from "../api/store.ts";
import { KeysState } from "./keys-state.ts";

type Allowed = string | KeyRange;

/** The screen of a user who may read `user.prefixes`; undefined: all keys. */
function screenOf(user: { prefixes: readonly Allowed[] | undefined }, names = ["a1", "b1", "c1"]) {
  const clock = new SimulatedClock();
  const allowed = () =>
    user.prefixes?.map((one) =>
      typeof one === "string" ? { start: one, end: prefixEnd(one) } : one,
    );
  const read = ({ start, end }: KeyRange) => {
    const isInside = (range: KeyRange) => range.start <= start && end !== "\0" && end <= range.end;
    if (allowed()?.some(isInside) === false) {
      throw new CallError(Code.permissionDenied, "permission denied");
    }
    return names.filter((key) => key >= start && (end === "\0" || key < end));
  };
  const keys = async (request: KeysRequest, { countOf }: { countOf?: KeyRange } = {}) => {
    const found = read(request);
    return {
      keys: found.slice(0, request.limit).map((key) => ({ key }) as KeyValue),
      hasMore: found.length > request.limit,
      revision: 1,
      count: countOf === undefined ? 0 : read(countOf).length,
    };
  };
  const state = new KeysState({
    clock,
    store: { keys } as unknown as Store,
    writes: {} as GuardedWrites,
    diagnostics: {} as Diagnostics,
    hasLease: async () => false,
    readable: async () => allowed(),
  });
  const rows = () => state.tree.value.rows.value.map((row) => ("key" in row ? row.key : row.kind));
  return { state, rows, clock };
}

test("a refresh follows the user's permissions, in the tree and in the search", async () => {
  const user: Parameters<typeof screenOf>[0] = { prefixes: undefined };
  const { state, rows } = screenOf(user);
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
  const { state } = screenOf({ prefixes: undefined });
  const { tree } = state;
  const before = tree.value;
  state.revision.value = typed;
  await state.refresh();
  await state.searchAnywhere();
  expect(tree.value).toBe(before);
  expect(state.partSearch.value).toBeUndefined();
});

test.each([
  ["a restore that keeps the revisions", 3_000, -1, true],
  ["a restore's jump", 3_000, 300_000, true],
  ["writes", 3_000, 90_000, false],
  ["an hour of writes behind a hidden tab", 3_600_000, 1e8, false],
])("the revision's change by %s is told apart", (_, elapsedMs, change, isLeap) => {
  const { state, clock } = screenOf({ prefixes: undefined });
  state.noteRevision(4e12);
  clock.advance(elapsedMs);
  state.noteRevision(4e12 + change);
  expect([state.leap.value !== undefined, state.refreshes.value]).toEqual([isLeap, Number(isLeap)]);
});

const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(4, "0")}`);

test("several permission ranges show each folder once, and lead to every key", async () => {
  const readable = [...numbered("/app/a/", 40), "/app/k", ...numbered("/app/m/", 40), "/web/x/1"];
  const prefixes = [
    { start: "/app/a", end: "/app/c" },
    { start: "/app/k", end: "/app/k\0" },
    { start: "/app/m/0000", end: "/app/m/0020" },
    { start: "/app/m/0020", end: "/app/n" },
    "/web/x/",
  ];
  const { state, rows } = screenOf({ prefixes }, [...readable, "/app/d", "/web/y"].sort());
  await state.refresh();
  await expect.poll(rows).toEqual(["folder", "folder"]);
  const tree = state.tree.value;
  expect(tree.rows.value).toMatchObject([
    { label: "/app/", count: 81 },
    { label: "/web/", count: 1 },
  ]);
  for (const key of readable) tree.reveal(key);
  await expect.poll(() => rows().filter((row) => row !== "folder")).toEqual(readable);
});

test.each(["", "big/"])("a save keeps all the rows that were read of %o", async (folder) => {
  const names = numbered(folder, 2_000);
  const { state, rows } = screenOf({ prefixes: undefined }, names);
  await state.refresh();
  state.tree.value.reveal(names[0]!);
  await expect.poll(() => rows().at(-1)).toBe("more");
  const shown = state.tree.value;
  const last = shown.rows.value.at(-1)!;
  if (last.kind === "more") await shown.more(last.branch);
  const before = rows();
  state.noteChange(names[500]!);
  await expect.poll(() => state.tree.value !== shown).toBe(true);
  expect(rows().length).toBe(before.length);
});
