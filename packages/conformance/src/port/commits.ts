import assert from "node:assert/strict";
import { BUCKETS, type Op, yieldToEvents } from "@kvorum/backends";
import { bytesToLatin1, latin1ToBytes } from "@kvorum/base";
import { type ConformanceContext, collectNow, Violation } from "../context.ts";
import { assertBytes, assertHolds, assertKeys, assertRecords } from "./assertions.ts";
import { staleCauseOf } from "./first-use.ts";
import { generation, Model, mixedOps, noise, revisionKey } from "./model.ts";

const A = Buffer.from("a");

export function testReads(context: ConformanceContext): void {
  context.testStore("the same key in ten buckets is ten records", async (store) => {
    await store.commit(BUCKETS.map((bucket, i) => ({ bucket, key: A, value: Buffer.of(i) })));
    BUCKETS.forEach((bucket, i) => {
      assertBytes(store.get(bucket, A), Buffer.of(i));
    });
  });

  context.testStore("an empty value is a value", async (store) => {
    await store.commit([{ bucket: "alarm", key: A, value: Buffer.alloc(0) }]);
    assertBytes(store.get("alarm", A), Buffer.alloc(0), "an empty value");
    assertRecords(await collectNow(store, "alarm"), [["a", ""]]);
  });

  context.testStore("deleting what isn't there is no error", async (store) => {
    await store.commit([
      { bucket: "lease", key: A, value: undefined },
      { bucket: "lease", key: Buffer.from("b"), value: A },
    ]);
    assertRecords(await collectNow(store, "lease"), [["b", "a"]]);
  });

  context.testStore("an empty commit resolves", (store) => store.commit([]));

  context.testStore("a commit that settled is seen by get at once", async (store) => {
    for (let i = 0; i < 50; i++) {
      await store.commit([{ bucket: "meta", key: A, value: Buffer.of(i) }]);
      const found = store.get("meta", A);
      if (found?.length === 1 && found[0]! < i) {
        throw new Violation(
          `after commit ${i} has settled, get returns the value of commit ${found[0]}`,
          {
            likelyCause: staleCauseOf(await context.engine()),
          },
        );
      }
      assertBytes(found, Buffer.of(i));
    }
  });

  context.testStore("values up to 1.5 MiB and beyond", async (store) => {
    const sizes = [1, 255, 256, 4_095, 4_096, 65_536, 1_572_864, 5_000_000];
    const ops = sizes.map(
      (size, i): Op => ({ bucket: "key", key: revisionKey(i, 0), value: noise(size, size) }),
    );
    await store.commit(ops);
    for (const { key, value } of ops) {
      assertBytes(store.get("key", key), value!);
    }
    const records = await collectNow(store, "key");
    assert.deepEqual(
      records.map(([, value]) => value.length),
      sizes,
      "the lengths of the values in a scan",
    );
  });

  context.testStore("keys up to 32,768 bytes, also with a common head", async (store) => {
    const heads = [1, 500, 1_024, 1_025, 1_978, 1_979, 4_096, 32_767, 32_768];
    const keys = heads.map((length) => Buffer.alloc(length, 0x61));
    for (const tail of ["x", "y", "a"]) {
      for (const length of [600, 1_500, 30_000]) {
        keys.push(Buffer.concat([Buffer.alloc(length, 0x61), Buffer.from(tail)]));
      }
    }
    const unique = [...new Map(keys.map((key) => [bytesToLatin1(key), key])).values()];
    await store.commit(
      unique.map((key, i): Op => ({ bucket: "authUsers", key, value: Buffer.of(i) })),
    );
    unique.forEach((key, i) => {
      assertBytes(
        store.get("authUsers", key),
        Buffer.of(i),
        `the value of a ${key.length}-byte key`,
      );
    });
    const sorted = unique.map(bytesToLatin1).sort();
    const scanned = await collectNow(store, "authUsers");
    assertKeys(scanned, sorted);
    for (let from = 0; 2 * from < sorted.length; from++) {
      const [start, end] = [sorted[from]!, sorted.at(-1 - from)!];
      const range = { start: latin1ToBytes(start), end: latin1ToBytes(end) };
      const part = await collectNow(store, "authUsers", range);
      assertKeys(part, sorted.slice(from, -1 - from), "a scan with bounds");
    }
    await store.commit(unique.map((key): Op => ({ bucket: "authUsers", key, value: undefined })));
    assertRecords(await collectNow(store, "authUsers"), [], "a scan after all were deleted");
  });

  context.testStore("a commit of 20,000 records", async (store) => {
    const ops: Op[] = [];
    for (let i = 0; i < 20_000; i++) {
      ops.push({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(30, i) });
    }
    await store.commit(ops);
    for (const i of [0, 1, 9_999, 19_999]) {
      assertBytes(store.get("key", revisionKey(i, 0)), Buffer.alloc(30, i));
    }
  });

  context.testStore("puts, overwrites and deletions of all kinds are read back", async (store) => {
    const model = new Model();
    for (const generation of [1, 2]) {
      await model.commit(store, mixedOps(generation));
      await assertHolds(store, model, "the store");
    }
  });
}

export function testOrder(context: ConformanceContext): void {
  context.testStore("operations apply in order: the last on a key wins", async (store) => {
    const op = (value: Buffer | undefined): Op => ({ bucket: "meta", key: A, value });
    await store.commit([op(Buffer.of(1)), op(Buffer.of(2)), op(undefined), op(Buffer.of(3))]);
    assertBytes(store.get("meta", A), Buffer.of(3));
    await store.commit([op(Buffer.of(4)), op(undefined)]);
    assert.equal(store.get("meta", A), undefined);
  });

  context.testStore("commits apply in the order of the calls", async (store) => {
    const commits: Promise<void>[] = [];
    for (let i = 0; i < 200; i++) {
      commits.push(store.commit([{ bucket: "meta", key: A, value: Buffer.of(i) }]));
    }
    await Promise.all(commits);
    assertBytes(store.get("meta", A), Buffer.of(199));
  });

  context.testStore("a small commit does not overtake a large one", async (store) => {
    const last = (value: number): Op => ({ bucket: "meta", key: A, value: Buffer.of(value) });
    await Promise.all([store.commit([...generation(1, 20_000), last(1)]), store.commit([last(2)])]);
    assertBytes(store.get("meta", A), Buffer.of(2));
  });

  context.testStore("get never shows part of a commit", async (store) => {
    const count = 20_000;
    await store.commit(generation(1, count));
    const isNew = (i: number) => store.get("key", revisionKey(i, 0))?.[0] === 2;
    let isSettled = false;
    const commit = store.commit(generation(2, count)).finally(() => {
      isSettled = true;
    });
    const watch = async () => {
      for (; !isSettled; await yieldToEvents()) {
        // The commit may land between two reads. Once a read has seen it, all later reads must.
        const seen = [0, count - 1, 0].map(isNew);
        assert.ok(`${seen}` === `${seen.toSorted()}`, "get shows only some records of a commit");
      }
    };
    await Promise.all([commit, watch()]);
  });
}

export function testBuffers(context: ConformanceContext): void {
  context.testStore("the bytes are the caller's again once a commit settled", async (store) => {
    const memory = Buffer.alloc(200_000);
    for (const length of [500, 100_000]) {
      const value = memory.subarray(4, 4 + length).fill(1);
      const key = revisionKey(length, 0);
      await store.commit([{ bucket: "key", key, value }]);
      memory.fill(9);
      key.fill(9);
      assertBytes(store.get("key", revisionKey(length, 0)), Buffer.alloc(length, 1));
    }
  });

  context.testStore("what get returned stays as it is while others read", async (store) => {
    const ops: Op[] = [];
    for (let i = 0; i < 20; i++) {
      ops.push({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(300, i) });
    }
    await store.commit(ops);
    const values = ops.map(({ key }) => store.get("key", key)!);
    values.forEach((value, i) => {
      assertBytes(value, Buffer.alloc(300, i));
    });
  });

  context.testStore("parts of larger memory are taken as they are cut", async (store) => {
    const memory = noise(4_096, 7);
    const key = memory.subarray(100, 117);
    const value = new Uint8Array(memory.buffer, memory.byteOffset + 1_001, 999);
    await store.commit([{ bucket: "key", key: new Uint8Array(key), value }]);
    assertBytes(store.get("key", key), value);
  });

  context.testStore("what get returned outlasts later reads and commits", async (store) => {
    for (const length of [10, 5_000, 200_000]) {
      const put = (key: number, seed: number): Op => {
        return { bucket: "key", key: Buffer.of(key), value: noise(length, seed) };
      };
      await store.commit([put(1, 1), put(2, 2)]);
      const value = store.get("key", Buffer.of(1));
      store.get("key", Buffer.of(2));
      await store.commit([put(1, 3)]);
      assertBytes(value, noise(length, 1), "a value that get returned earlier");
    }
  });
}
