import { expect, test } from "vitest";
import { NO_END } from "../api/bytes.ts";
import type { KeyRange, KeysRequest, KeyValue } from "../api/store.ts";
import { KeySearch, RUN_KEYS_MAX, RUN_MATCHES_MAX } from "./key-search.ts";

const nameOf = (i: number) => `/k/${String(i).padStart(6, "0")}`;

function searchIn(
  count: number,
  part: string,
  ranges: KeyRange[] = [{ start: "\0", end: NO_END }],
) {
  const all = Array.from({ length: count }, (_, i) => ({ key: nameOf(i) }) as KeyValue);
  const keys = async ({ start, end, limit }: KeysRequest) => {
    const found = all.filter(({ key }) => key >= start && (end === NO_END || key < end));
    return { keys: found.slice(0, limit), hasMore: found.length > limit, revision: 1, count: 0 };
  };
  return new KeySearch({ store: { keys }, part, ranges, revision: 0 });
}

test("a run pauses after its share of keys, and the next finds the rest", async () => {
  const search = searchIn(RUN_KEYS_MAX + 10, "00005");
  await search.run();
  expect([search.state.value, search.searchedKeys.value]).toEqual(["paused", RUN_KEYS_MAX]);
  expect(search.matches.value).not.toContain(nameOf(100_005));
  await search.run();
  expect([search.state.value, search.matches.value.at(-1)]).toEqual(["done", nameOf(100_005)]);
});

test("many matches come in steps, each once, from the readable ranges only", async () => {
  const ranges = [
    { start: nameOf(0), end: nameOf(250) },
    { start: nameOf(900), end: NO_END },
  ];
  const search = searchIn(1_000, "k/", ranges);
  await search.run();
  expect(search.matches.value).toHaveLength(RUN_MATCHES_MAX);
  await search.run();
  const expected = Array.from({ length: 350 }, (_, i) => nameOf(i < 250 ? i : i + 650));
  expect([search.state.value, search.matches.value]).toEqual(["done", expected]);
});

test("a response that comes after a stop is dropped", async () => {
  const search = searchIn(10, "k");
  const stopped = search.run();
  search.stop();
  await stopped;
  expect([search.state.value, search.matches.value]).toEqual(["paused", []]);
  await Promise.all([search.run(), search.run()]);
  expect(search.matches.value).toHaveLength(10);
});
