import { WireWriter } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { recordsOf } from "../testing/records-of.ts";
import { BlockPool } from "./block-pool.ts";
import { LIST_TAG, WireRecords } from "./wire-records.ts";

test("batches that share a pool keep their bytes, however they are cut and interleaved", () => {
  const prng = createPrng(testSeed());
  const pool = new BlockPool();
  const fill = () => {
    const batch = new WireRecords(pool, LIST_TAG.prevKvs);
    const records = Array.from({ length: 1 + prng.below(8) }, () =>
      Buffer.alloc(prng.below(2 ** prng.below(16)), prng.below(256)),
    );
    for (const record of records) {
      const at = batch.append(record.length, prng.below(10_000));
      batch.block.set(record, at);
    }
    return { batch, records, sent: Buffer.alloc(batch.length), at: 0 };
  };
  const open = [fill(), fill(), fill()];
  const writer = new WireWriter();
  for (let step = 0; step < 3_000; step++) {
    const index = prng.below(open.length);
    const one = open[index]!;
    if (one.at === 0 && prng.below(4) === 0) {
      const areSame = recordsOf(one.batch).map((record, i) => one.records[i]!.equals(record));
      expect(areSame).toEqual(one.records.map(() => true));
    } else {
      const count = Math.min(1 + prng.below(2 ** prng.below(16)), one.sent.length - one.at);
      one.batch.copyNext(one.sent, one.at, count);
      one.at += count;
      if (one.at < one.sent.length) continue;
      writer.reset();
      writer.list(LIST_TAG.prevKvs, one.records);
      expect(one.sent.equals(writer.toBytes())).toBe(true);
    }
    open[index] = fill();
  }
});

test("a consumed block is used again", () => {
  const pool = new BlockPool();
  const batch = new WireRecords(pool);
  batch.append(5_000, 0);
  const { block } = batch;
  batch.copyNext(Buffer.alloc(batch.length), 0, batch.length);
  expect(pool.take(6_000)).toBe(block);
});

test("a pool that is full of large blocks gives one up for a small one", () => {
  const pool = new BlockPool();
  const length = limits.spareBlockBytesMax / 2 ** 21;
  const large = Array.from({ length }, () => pool.take(2 ** 21));
  const small = pool.take(4_096);
  for (const block of [...large, small]) pool.giveBack(block);
  expect(pool.take(4_096)).toBe(small);
  expect(large.filter(() => large.includes(pool.take(2 ** 21)))).toHaveLength(length - 1);
});
