import { etcdserverpb, type RawRangeResponse } from "@kvorum/api";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { TreeIndex } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore, UNTIMED } from "../testing/open-store.ts";
import { recordsOf } from "../testing/records-of.ts";
import { deleteOf, plain, putOf, rangeOf } from "../testing/requests.ts";

const { RangeRequest_SortOrder: Order, RangeRequest_SortTarget: By } = etcdserverpb;

let opened: OpenedStore;
/** create, mod, version and value are each in another order than the keys. */
beforeAll(async () => {
  opened = await openStore(UNTIMED);
  const { store, leases } = opened;
  leases.grant(9n);
  store.put(putOf("c", "3")); // 2
  store.put(putOf("a", "2")); // 3
  store.put(putOf("b", "1", { lease: 9n })); // 4
  store.put(putOf("a", "2")); // 5
  store.put(putOf("c", "3")); // 6
  store.put(putOf("a", "2")); // 7
  store.put(putOf("x", "")); // 8
  store.deleteRange(deleteOf({ key: "x" })); // 9
});
afterAll(() => opened.close());

function read(options: Partial<etcdserverpb.RangeRequest> = {}): RawRangeResponse {
  const request = rangeOf({ key: "a", rangeEnd: "z" }, options);
  return opened.store.range(request) as RawRangeResponse;
}

const keys = (response: RawRangeResponse): string =>
  recordsOf(response.kvs)
    .map((kv) => plain(kv).key)
    .join("");

describe("order", () => {
  test.each([
    [By.KEY, "abc", "cba"],
    [By.VERSION, "bca", "acb"],
    [By.CREATE, "cab", "bac"],
    [By.MOD, "bca", "acb"],
    [By.VALUE, "bac", "cab"],
  ])("by target %d", (sortTarget, ascending, descending) => {
    expect(keys(read({ sortTarget, sortOrder: Order.ASCEND }))).toBe(ascending);
    expect(keys(read({ sortTarget, sortOrder: Order.DESCEND }))).toBe(descending);
    expect(keys(read({ sortTarget, sortOrder: Order.NONE }))).toBe(ascending);
  });

  test.each([By.VERSION, By.CREATE, By.MOD])(
    "one by target %d is the first of all",
    (sortTarget) => {
      for (const sortOrder of [Order.ASCEND, Order.DESCEND]) {
        // At revision 4 all versions are equal.
        for (const revision of [4, 9]) {
          const first = keys(read({ sortTarget, sortOrder, revision }))[0];
          const one = read({ sortTarget, sortOrder, revision, limit: 1 });
          expect([keys(one), one.more, one.count]).toEqual([first, true, 3]);
        }
      }
    },
  );

  test("without an order, all keys are sorted before the limit applies", () => {
    const response = read({ sortTarget: By.CREATE, limit: 1 });
    expect([keys(response), response.more, response.count]).toEqual(["c", true, 3]);
  });
});

describe("limit, count and more", () => {
  test.each([
    [{ limit: 2 }, "ab", true, 3],
    [{ limit: 3 }, "abc", false, 3],
    [{ limit: -5 }, "abc", false, 3],
    [{ limit: Number.MAX_SAFE_INTEGER }, "abc", false, 3],
    [{ limit: 1, sortOrder: Order.DESCEND }, "c", true, 3],
    [{ limit: 1, countOnly: true, minModRevision: 7 }, "", false, 3],
    [{ minModRevision: 6 }, "ac", false, 3],
    [{ maxModRevision: 6 }, "bc", false, 3],
    [{ minCreateRevision: 3 }, "ab", false, 3],
    [{ maxCreateRevision: 3, limit: 1 }, "a", true, 3],
    [{ revision: 2 }, "c", false, 1],
    [{ revision: 8 }, "abcx", false, 4],
  ])("%j", (options, expected, more, count) => {
    const response = read(options);
    expect([keys(response), response.more, response.count]).toEqual([expected, more, count]);
    expect(response.revision).toBe(9);
  });
});

describe("keys_only", () => {
  const b = { key: "b", create: 4, mod: 4, version: 1, value: "", lease: 0n };

  test("comes from the index, without the lease", () => {
    expect(plain(recordsOf(read({ keysOnly: true }).kvs)[1]!)).toEqual(b);
    const one = opened.store.range(rangeOf({ key: "b" }, { keysOnly: true })) as RawRangeResponse;
    expect(recordsOf(one.kvs).map(plain)).toEqual([b]);
  });

  test("comes from the records when they are sorted by value, with the lease", () => {
    const options = { keysOnly: true, sortTarget: By.VALUE };
    expect(plain(recordsOf(read(options).kvs)[0]!)).toEqual({ ...b, lease: 9n });
    const one = opened.store.range(rangeOf({ key: "b" }, options)) as RawRangeResponse;
    expect(recordsOf(one.kvs).map(plain)).toEqual([{ ...b, lease: 9n }]);
  });
});

describe("which keys", () => {
  test.each([
    ["a", "", "a"],
    ["a", "b", "a"],
    ["b", "a", ""],
    ["b", "b", ""],
    ["b", "\0", "bc"],
    ["\0", "\0", "abc"],
    ["zz", "\0", ""],
  ])("from %j to %j", (key, rangeEnd, expected) => {
    expect(keys(opened.store.range(rangeOf({ key, rangeEnd })) as RawRangeResponse)).toBe(expected);
  });

  test("a revision to come is refused", () => {
    expect(() => read({ revision: 10 })).toThrow("future revision");
  });
});

describe("a long range", () => {
  const total = limits.rangeChunkUnits / limits.rangeFetchUnits + 200;
  let long: OpenedStore;
  beforeAll(async () => {
    long = await openStore(UNTIMED);
    for (let i = 0; i < total; i++) {
      long.store.put(putOf(`k${String(i).padStart(6, "0")}`, `${(i * 7919) % total}`));
    }
  });
  afterAll(() => long.close());

  test.each([
    {},
    { sortTarget: By.VALUE, sortOrder: Order.DESCEND },
    { sortTarget: By.MOD, sortOrder: Order.DESCEND, limit: total - 1 },
    { keysOnly: true },
    { minModRevision: 100 },
  ])("takes several turns and is whole: %j", async (options) => {
    const request = rangeOf({ key: "k", rangeEnd: "l" }, options);
    const pending = long.store.range(request);
    expect(pending).toBeInstanceOf(Promise);
    const { kvs, count } = await pending;
    const wanted = options.limit ?? (options.minModRevision === undefined ? total : total - 98);
    expect([recordsOf(kvs).length, count]).toEqual([wanted, total]);
    const decoded = recordsOf(kvs).map(plain);
    if (options.sortTarget === By.MOD) expect(decoded[0]!.mod).toBe(total + 1);
    else if (options.sortTarget === By.VALUE) {
      const values = decoded.map(({ value }) => value);
      expect(values).toEqual(values.toSorted().reverse());
    }
    if (options.sortTarget === undefined)
      expect(decoded.at(-1)!.key).toBe(`k${String(total - 1).padStart(6, "0")}`);
  });

  test("is read in one go when little is fetched", () => {
    const request = rangeOf({ key: "k", rangeEnd: "l" }, { limit: 10 });
    expect(long.store.range(request)).toMatchObject({ count: total, more: true });
  });
});

describe("a listing in pages", () => {
  const KEYS = 50;
  const LIMIT = 7;

  async function fill(): Promise<OpenedStore> {
    const listed = await openStore(UNTIMED);
    for (let i = 0; i < KEYS; i++) listed.store.put(putOf(`p${100 + i}`, "v"));
    return listed;
  }

  /** Reads all keys; between the pages the store goes on. */
  async function list({ store }: OpenedStore): Promise<RawRangeResponse[]> {
    const pages: RawRangeResponse[] = [];
    let revision = 0;
    for (let key = "p"; ;) {
      const request = rangeOf({ key, rangeEnd: "q" }, { limit: LIMIT, revision });
      const page = (await store.range(request)) as RawRangeResponse;
      pages.push(page);
      if (!page.more) return pages;
      if (revision === 0) revision = page.revision;
      key = `${plain(recordsOf(page.kvs).at(-1)!).key}\0`;
      store.put(putOf("p999", "new"));
      store.deleteRange(deleteOf({ key: "p148" }));
    }
  }

  test("tells with each page how many keys there were from its first one on", async () => {
    const listed = await fill();
    const pages = await list(listed);
    expect(pages.map(({ count }) => count)).toEqual([50, 43, 36, 29, 22, 15, 8, 1]);
    expect(pages.flatMap(({ kvs }) => recordsOf(kvs))).toHaveLength(KEYS);
    listed.close();
  });

  test("counts each key once", async () => {
    const listed = await fill();
    const counts = vi.spyOn(TreeIndex.prototype, "count");
    await list(listed);
    expect(counts).toHaveBeenCalledTimes(1);
    counts.mockRestore();
    listed.close();
  });

  test("whose other pages were read elsewhere counts only their keys", async () => {
    const listed = await fill();
    const { store } = listed;
    const revision = store.currentRevision;
    store.deleteRange(deleteOf({ key: "p115" }));
    store.put(putOf("p1155", "new"));
    const counts = vi.spyOn(TreeIndex.prototype, "count");
    for (const from of [0, 21, 14, 35]) {
      const request = rangeOf({ key: `p${100 + from}`, rangeEnd: "q" }, { limit: LIMIT, revision });
      expect(await store.range(request)).toMatchObject({ count: KEYS - from, more: true });
    }
    expect(counts.mock.calls.filter(([{ end }]) => end === "q")).toHaveLength(1);
    counts.mockRestore();
    listed.close();
  });

  test("is not mistaken for another one", async () => {
    const listed = await fill();
    const { store } = listed;
    const count = async (rangeEnd: string, revision: number) => {
      const request = rangeOf({ key: "p110\0", rangeEnd }, { limit: 3, revision });
      return ((await store.range(request)) as RawRangeResponse).count;
    };
    const first = rangeOf({ key: "p", rangeEnd: "q" }, { limit: 11 });
    const { revision } = (await store.range(first)) as RawRangeResponse;
    expect(await count("q", revision)).toBe(39);
    expect(await count("p120", revision)).toBe(9);
    const inverted = rangeOf({ key: "p130", rangeEnd: "p120" }, { countOnly: true, revision });
    expect(await store.range(inverted)).toMatchObject({ count: 0 });
    expect(await count("q", revision - 1)).toBe(38);
    store.put(putOf("p999", "new"));
    expect(await count("q", 0)).toBe(40);
    listed.close();
  });
});
