import assert from "node:assert/strict";
import {
  type Backend,
  BUCKETS,
  type FastBackend,
  type Op,
  type ScanRange,
  type View,
} from "@kvorum/backends";
import { bytesToLatin1, createPrng, latin1ToBytes, type Prng } from "@kvorum/base";
import { type ConformanceContext, collect, collectNow } from "../context.ts";
import { assertBytes, assertRecords } from "./assertions.ts";
import { Model, noise } from "./model.ts";

const OPERATIONS = 100_000;
/**
 * The maximum number of operations in a commit. Commits are large because each waits for the disk.
 */
const COMMIT_OPS = 4_000;
const VIEWS_MAX = 3;
/** The store is reopened after every so many operations. */
const REOPENED_OPS = 40_000;

/**
 * Runs random operations, and compares the store with the model throughout. There are few keys, so
 * that operations collide.
 */
export function testRandomOperations(context: ConformanceContext): void {
  context.test("100,000 random operations agree with the model", async (engine, directory) => {
    console.log(`conformance: KVORUM_SEED=${context.seed} (${engine.name})`);
    const prng = createPrng(context.seed);
    const model = new Model();
    let views: { readonly view: View; readonly model: Model }[] = [];
    let store = await engine.open({ directory });
    let next = randomOps(prng);
    for (let done = 0; done < OPERATIONS;) {
      const ops = next;
      const isReopened = (done % REOPENED_OPS) + ops.length >= REOPENED_OPS;
      done += ops.length;
      const committed = store.commit(ops);
      // These two run while the store waits for the disk, which saves time.
      model.apply(ops);
      next = randomOps(prng);
      await committed;
      context.noteProgress();
      checkGets(store, model, prng);
      checkGetMany(store, model, prng);
      if (views.length < VIEWS_MAX && prng.below(4) === 0) {
        views.push({ view: await store.view(), model: model.copy() });
      }
      if (prng.below(5) === 0) {
        await checkViews(views, prng);
        views = [];
      }
      if (isReopened && engine.capabilities.persistent) {
        await checkViews(views, prng);
        views = [];
        await store.close();
        store = await engine.open({ directory });
      }
    }
    await checkViews(views, prng);
    for (const bucket of BUCKETS) {
      assertRecords(await collectNow(store, bucket), model.scan(bucket));
    }
    await store.close();
  });
}

/** The operations of one commit. */
function randomOps(prng: Prng): Op[] {
  const ops: Op[] = [];
  const count = 1 + prng.below(COMMIT_OPS);
  for (let i = 0; i < count; i++) {
    ops.push({
      bucket: BUCKETS[prng.below(BUCKETS.length)]!,
      key: randomKey(prng),
      value: prng.below(4) === 0 ? undefined : noise(prng.below(120), prng.below(2 ** 31)),
    });
  }
  return ops;
}

function checkGets(store: Backend, model: Model, prng: Prng): void {
  for (let i = 0; i < 50; i++) {
    const bucket = BUCKETS[prng.below(BUCKETS.length)]!;
    const key = randomKey(prng);
    const value = store.get(bucket, key);
    const expected = model.get(bucket, key);
    if (expected === (value && bytesToLatin1(value))) continue;
    const what = `the value of ${key.toString("hex")} in ${bucket}`;
    if (expected === undefined) assert.equal(value, undefined, `${what} was deleted`);
    else assertBytes(value, latin1ToBytes(expected), what);
  }
}

/** An optional fast path. Every other call asks only for keys that exist. */
function checkGetMany(store: FastBackend, model: Model, prng: Prng): void {
  if (store.getMany === undefined) return;
  const isMixed = prng.below(2) === 0;
  const keys = Array.from({ length: 1 + prng.below(200) }, () => randomKey(prng)).filter(
    (key) => key.length === 3 && (isMixed || model.get("key", key) !== undefined),
  );
  if (keys.length === 0) return;
  const values = store.getMany(keys);
  assert.deepEqual(
    values.map((value) => value && bytesToLatin1(value)),
    keys.map((key) => model.get("key", key)),
    "the values from getMany",
  );
}

async function checkViews(
  views: readonly { readonly view: View; readonly model: Model }[],
  prng: Prng,
): Promise<void> {
  for (const { view, model } of views) {
    for (let i = 0; i < 5; i++) {
      const bucket = BUCKETS[prng.below(BUCKETS.length)]!;
      const range: ScanRange = {
        start: prng.below(3) === 0 ? undefined : randomKey(prng),
        end: prng.below(3) === 0 ? undefined : randomKey(prng),
      };
      assertRecords(await collect(view, bucket, range), model.scan(bucket, range));
    }
    await view.close();
  }
}

/** Picks one of a few thousand short keys. One key in 100 is long, and those share a prefix. */
function randomKey(prng: Prng): Buffer {
  if (prng.below(100) === 0) {
    const length = 1_000 + prng.below(60);
    return Buffer.concat([Buffer.alloc(length, 0x61), Buffer.of(prng.below(3))]);
  }
  const length = 1 + prng.below(4);
  const key = Buffer.alloc(length);
  for (let i = 0; i < length; i++) key[i] = KEY_BYTES[prng.below(KEY_BYTES.length)]!;
  return key;
}

const KEY_BYTES = [0x00, 0x01, 0x5f, 0x61, 0x7f, 0x80, 0xfe, 0xff];
