import assert from "node:assert/strict";
import type { FastBatch, Op, ScanBatch } from "@kvorum/backends";
import { SCAN_BATCH_BYTES_MAX, SCAN_BATCH_RECORDS_MAX } from "@kvorum/backends";
import { createPrng, latin1ToBytes } from "@kvorum/base";
import { type ConformanceContext, collect, collectNow } from "../context.ts";
import { assertBytes, assertKeys, assertRecords } from "./assertions.ts";
import { noise, revisionKey } from "./model.ts";

/** Keys in order, one character per byte: bytes are unsigned, and a prefix sorts first. */
const ORDERED = [
  "\0",
  "\0\0",
  "\0\x01",
  "\0\xff",
  "\x01",
  "a",
  "aa",
  "\x7f",
  "\x80",
  "\xff",
  "\xff\0",
  "\xff\xff",
];

export function testScans(context: ConformanceContext): void {
  context.testStore("a scan goes in byte order", async (store) => {
    const shuffled = ORDERED.map((_, i) => ORDERED[(5 * i) % ORDERED.length]!);
    await store.commit(
      shuffled.map((key): Op => ({ bucket: "meta", key: latin1ToBytes(key), value: A })),
    );
    assertKeys(await collectNow(store, "meta"), ORDERED);
    assertRecords(await collectNow(store, "members"), []);
    assertRecords(await collectNow(store, "lease"), []);
  });

  context.testStore("start is inclusive, end exclusive, both may be absent", async (store) => {
    await store.commit(
      ORDERED.map((key): Op => ({ bucket: "auth", key: latin1ToBytes(key), value: A })),
    );
    const bounds = [undefined, ...ORDERED, "\0\x80", "b", "\xff\xff\xff"];
    const view = await store.view();
    for (const start of bounds) {
      for (const end of bounds) {
        const expected = ORDERED.filter(
          (key) => (start === undefined || key >= start) && (end === undefined || key < end),
        );
        const scanned = await collect(view, "auth", {
          start: start === undefined ? undefined : latin1ToBytes(start),
          end: end === undefined ? undefined : latin1ToBytes(end),
        });
        const range = `from ${JSON.stringify(start)} to ${JSON.stringify(end)}`;
        assertKeys(scanned, expected, `a scan ${range}`);
      }
    }
    await view.close();
  });

  context.testStore("batches are bounded, never empty and lose nothing", async (store) => {
    const count = 2 * SCAN_BATCH_RECORDS_MAX + 17;
    const ops: Op[] = [];
    for (let i = 0; i < count; i++) ops.push({ bucket: "key", key: revisionKey(i, 0), value: A });
    await store.commit(ops);
    await store.commit(
      [0, 1, 2, 3, 4].map((i): Op => {
        return { bucket: "lease", key: Buffer.of(i), value: Buffer.alloc(700_000, i) };
      }),
    );
    const view = await store.view();
    let next = 0;
    for await (const { keys, values } of view.scan("key")) {
      assert.ok(keys.length > 0 && keys.length <= SCAN_BATCH_RECORDS_MAX, "size of a batch");
      assert.equal(values.length, keys.length);
      for (const key of keys) assertBytes(key, revisionKey(next++, 0));
    }
    assert.equal(next, count);
    let large = 0;
    for await (const { keys, values } of view.scan("lease")) {
      large += keys.length;
      const bytes = values.slice(0, -1).reduce((sum, value) => sum + value.length, 0);
      assert.ok(bytes <= SCAN_BATCH_BYTES_MAX, "a batch goes on after its limit");
    }
    assert.equal(large, 5);
    await view.close();
  });

  context.testStore("records of all sizes come whole, in bounded batches", async (store) => {
    const prng = createPrng(context.seed);
    const values: Buffer[] = [];
    // Each run of values has a very different size limit than the previous run. About one value in
    // 500 ignores that limit, so that large values also occur among small ones.
    for (const bytesMax of [0, 60, 2_000, 10, 90_000, 300, 1_500_000, 40]) {
      const count = 1 + prng.below(bytesMax > 10_000 ? 20 : 3_000);
      for (let i = 0; i < count; i++) {
        const isLarge = prng.below(500) === 0;
        values.push(noise(prng.below(isLarge ? 200_000 : bytesMax + 1), values.length));
      }
    }
    await store.commit(
      values.map((value, i): Op => ({ bucket: "key", key: revisionKey(i, i % 3), value })),
    );
    const view = await store.view();
    for (const from of [0, prng.below(values.length)]) {
      let next = from;
      for await (const batch of view.scan("key", { start: revisionKey(from, 0) })) {
        assertBounded(batch);
        for (const [i, value] of batch.values.entries()) {
          assertBytes(batch.keys[i], revisionKey(next, next % 3));
          assert.ok(values[next]!.equals(value), `value ${next} (seed ${context.seed})`);
          next++;
        }
      }
      assert.equal(next, values.length);
    }
    await view.close();
  });

  context.testStore("a reader that gives memory back sees the same records", async (store) => {
    const value = noise(300, context.seed);
    const keys = Array.from({ length: 30_000 }, (_, i) => revisionKey(i, i % 5));
    for (let from = 0; from < keys.length; from += 10_000) {
      const some = keys.slice(from, from + 10_000);
      await store.commit(some.map((key): Op => ({ bucket: "key", key, value })));
    }
    const view = await store.view();
    let next = 0;
    for await (const batch of view.scan("key")) {
      const { keys: found, values, packed }: FastBatch = batch;
      for (const [i, key] of found.entries()) {
        assertBytes(key, keys[next++]!);
        assert.ok(value.equals(values[i]!), `the value of key ${next}`);
      }
      packed?.recycle?.();
    }
    assert.equal(next, keys.length);
    await view.close();
  });

  context.testStore("the bytes of a batch stay the receiver's", async (store) => {
    const ops: Op[] = [];
    for (let i = 0; i < 9_000; i++) {
      ops.push({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(40, i) });
    }
    await store.commit(ops);
    const view = await store.view();
    const all: Uint8Array[] = [];
    for await (const { values } of view.scan("key")) all.push(...values);
    await view.close();
    await store.commit(ops.map((op): Op => ({ ...op, value: undefined })));
    all.forEach((value, i) => {
      assertBytes(value, Buffer.alloc(40, i));
    });
  });

  context.testStore("a scan that is left early leaves nothing behind", async (store) => {
    const ops: Op[] = [];
    for (let i = 0; i < 9_000; i++) ops.push({ bucket: "key", key: revisionKey(i, 0), value: A });
    await store.commit(ops);
    const view = await store.view();
    for await (const { keys } of view.scan("key")) {
      assertBytes(keys[0], revisionKey(0, 0));
      break;
    }
    await view.close();
    await store.commit(ops.slice(0, 10).map((op): Op => ({ ...op, value: undefined })));
    assert.equal((await collectNow(store, "key")).length, 8_990);
  });
}

const A = Buffer.from("a");

function assertBounded({ keys, values }: ScanBatch): void {
  assert.ok(keys.length > 0 && keys.length <= SCAN_BATCH_RECORDS_MAX, "size of a batch");
  let bytes = 0;
  for (let i = 0; i < keys.length; i++) {
    assert.ok(bytes <= SCAN_BATCH_BYTES_MAX, "a batch goes on after its limit");
    // The limit is approximate: an engine need not count the bytes of its keys.
    bytes += values[i]!.length;
  }
}
