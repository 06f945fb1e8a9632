import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import type { StoreEvent, WatchSource } from "../../types.ts";
import { responseKind, selects } from "../selector.ts";
import type { Selector } from "../watcher.ts";
import { LoggedRevision } from "./event-log.ts";
import { SliceReader } from "./slice-reader.ts";

const seed = testSeed();
const KEYS = 4_000;
const keyOf = (n: number) => `k${String(n).padStart(4, "0")}`;

const prng = createPrng(seed);
const someKeys = (length: number) => Array.from({ length }, () => prng.below(KEYS));

test.each([
  {
    kind: "long",
    numbers: [[7, 3], Array.from({ length: KEYS }, (_, n) => n), someKeys(50), someKeys(KEYS)],
    turns: 20,
  },
  {
    kind: "short",
    numbers: Array.from({ length: 100 }, (_, at) => someKeys(at === 50 ? 300 : 40)),
    turns: 1,
  },
])(`watchers find their events in $kind revisions without reading all (seed ${seed})`, (given) => {
  let reads = 0;
  const lists = given.numbers.map((numbers) => numbers.map(keyOf));
  const revisions = lists.map((keys, at) => {
    const events = keys.map((key, sub) => ({
      revision: { main: at + 1, sub },
      get key() {
        reads++;
        return key;
      },
    }));
    return new LoggedRevision({ main: at + 1, events: events as unknown as StoreEvent[] });
  });
  const slice = { from: 1, next: lists.length + 1, revisions };
  for (let turn = 0; turn < given.turns; turn++) {
    const reader = new SliceReader(slice, {} as WatchSource, () => new Uint8Array());
    for (let i = 0; i < 400 / given.turns; i++) {
      const [first, from] = [prng.below(KEYS - 9), 1 + prng.below(lists.length)];
      const end = prng.below(2) === 0 ? undefined : keyOf(first + 9);
      const selector = { key: keyOf(first), end, kinds: [] } as unknown as Selector;
      const kind = responseKind(selector, { noPut: false, noDelete: false, prevKv: false });
      const found = [...reader.matches(kind, from)].map(
        ({ event }) => `${event.revision.main} ${event.revision.sub}`,
      );
      const wanted = lists.flatMap((keys, at) =>
        keys.flatMap((key, sub) =>
          at + 1 >= from && selects(selector, key) ? `${at + 1} ${sub}` : [],
        ),
      );
      expect(found).toEqual(wanted);
    }
  }
  expect(reads).toBeLessThan(100 * KEYS);
});
