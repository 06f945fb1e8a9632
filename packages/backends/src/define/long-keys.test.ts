import { compareBytes } from "@kvorum/base";
import { noise } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { Store, StoredEntry } from "./definition.ts";
import { withLongKeys } from "./long-keys.ts";

const KEY_BYTES_MAX = 100;
const HEAD = noise(KEY_BYTES_MAX - 32, 1);

/** A library that takes no longer keys. */
function shortStore(): Store & { readonly records: Map<string, StoredEntry> } {
  const records = new Map<string, StoredEntry>();
  const check = (key: Buffer) => expect(key.length).toBeLessThanOrEqual(KEY_BYTES_MAX);
  return {
    records,
    get(_, key) {
      check(key);
      return records.get(key.toString("hex"))?.[1];
    },
    write(ops) {
      for (const { key, value } of ops) {
        check(Buffer.from(key));
        if (value === undefined) records.delete(Buffer.from(key).toString("hex"));
        else records.set(Buffer.from(key).toString("hex"), [key, value]);
      }
    },
    scan(_, { start, end }) {
      check(start);
      check(end);
      return [...records.values()]
        .filter(([key]) => compareBytes(key, start) >= 0 && compareBytes(key, end) < 0)
        .sort(([left], [right]) => compareBytes(left, right));
    },
  };
}

test("keys that share a head with a shorter one come in order, from any of them on", () => {
  const short = shortStore();
  const store = withLongKeys(short, KEY_BYTES_MAX);
  const tails = ["", "00", "0000", "01", "7f", "80ff", "ff", "ffff"];
  const keys = tails.map((tail) => Buffer.concat([HEAD, Buffer.from(tail, "hex")]));
  const [below, above] = [HEAD.subarray(0, 9), Buffer.alloc(HEAD.length, 0xff)];
  const all = [below, ...keys, above];
  store.write(all.map((key, i) => ({ bucket: "key", key, value: Buffer.of(i) })));
  for (const [i, key] of all.entries()) {
    expect(store.get("key", key)).toEqual(Buffer.of(i));
    for (const [j, end] of all.entries()) {
      const found = [...(store.scan("key", { start: key, end }) as Iterable<StoredEntry>)];
      expect(found.map(([, value]) => value[0])).toEqual(
        all.map((_, at) => at).slice(i, Math.max(i, j)),
      );
    }
  }
  store.write(keys.map((key) => ({ bucket: "key", key, value: undefined })));
  expect(short.records.size).toBe(2);
});

test("a store that takes all keys is left as it is", () => {
  const store = shortStore();
  expect(withLongKeys(store)).toBe(store);
});
