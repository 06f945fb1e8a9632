import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { copyOf, RecordArena, SlabPool } from "./record-arena.ts";

/** @returns the address */
function write(arena: RecordArena, record: Uint8Array): number {
  const address = arena.reserve(record.length);
  const { bytes, start, end } = arena.place(address);
  expect(end - start).toBe(record.length);
  bytes.set(record, start);
  return address;
}

test("holds every record where it was written, also when its slabs were used before", () => {
  const seed = testSeed();
  const random = createPrng(seed);
  const pool = new SlabPool();
  for (let round = 0; round < 6; round++) {
    const arena = new RecordArena(pool);
    const records: Buffer[] = [];
    const addresses: number[] = [];
    const count = [0, 1, 40, 900][random.below(4)]!;
    for (let i = 0; i < count; i++) {
      const sizes = [0, 3, 300, 8_188, 8_189, 70_000];
      const length = random.below(20) === 0 ? sizes[random.below(6)]! : random.below(400);
      records.push(Buffer.alloc(length, i));
      addresses.push(write(arena, records[i]!));
    }
    for (const address of addresses) expect(arena.place(address).start % 4).toBe(0);
    const check = () => {
      for (const [i, address] of addresses.entries()) {
        // Not `toEqual`, which takes a minute for so many bytes.
        expect(copyOf(arena.place(address)).equals(records[i]!)).toBe(true);
        expect(arena.view(address).equals(records[i]!)).toBe(true);
      }
    };
    check();
    arena.settle();
    check();
    arena.release();
  }
});

test("gives slabs back for the next records, a largely empty one at once", () => {
  const pool = new SlabPool();
  const arena = new RecordArena(pool);
  const small = write(arena, Buffer.from("small"));
  const slab = arena.place(small).bytes;
  arena.settle();
  expect(copyOf(arena.place(small))).toEqual(Buffer.from("small"));
  expect(arena.place(small).bytes.length).toBeLessThan(64);
  const next = new RecordArena(pool);
  expect(next.place(write(next, Buffer.from("next"))).bytes).toBe(slab);
  expect(copyOf(arena.place(small))).toEqual(Buffer.from("small"));
  next.release();
  expect(pool.take().bytes).toBe(slab);
  expect(pool.take().bytes).not.toBe(slab);
});

test("holds more long records than an address of 32 bits can name", () => {
  const arena = new RecordArena(new SlabPool());
  const first = write(arena, Buffer.from("first"));
  for (let i = 0; i < 2 ** 16; i++) arena.reserve(8 * 1024);
  const long = Buffer.alloc(9_000, "long");
  const last = write(arena, long);
  expect(last).toBeGreaterThan(2 ** 32);
  expect([copyOf(arena.place(first)), copyOf(arena.place(last))]).toEqual([
    Buffer.from("first"),
    long,
  ]);
});

test("lasting copies stand together, whatever else is allocated between them", () => {
  const arena = new RecordArena(new SlabPool());
  const memories = Array.from({ length: 100 }, (_, i) => {
    const copy = arena.lastingCopy(write(arena, Buffer.of(i)));
    expect([...copy]).toEqual([i]);
    Buffer.allocUnsafe(3_000);
    return copy.buffer;
  });
  expect(new Set(memories).size).toBe(1);
});

test("large records reuse the memory of released arenas, and never that of others", () => {
  const random = createPrng(7);
  const pool = new SlabPool();
  const memories = new Set<ArrayBufferLike>();
  const live: { arena: RecordArena; records: Map<number, Buffer> }[] = [];
  for (let round = 0; round < 100; round++) {
    const arena = new RecordArena(pool);
    const records = new Map<number, Buffer>();
    // The first takes exactly as much as a slab of small records.
    for (const length of [65_532, 100, 9_000 + random.below(1_000_000), 9_001]) {
      const record = Buffer.alloc(length, `${round} ${length}`);
      const address = write(arena, record);
      records.set(address, record);
      memories.add(arena.view(address).buffer);
    }
    arena.settle();
    if (round === 50) pool.clear();
    if (live.push({ arena, records }) < 4) continue;
    const [old] = live.splice(random.below(2), 1);
    for (const [address, record] of old!.records) {
      expect(old!.arena.view(address).equals(record)).toBe(true);
    }
    old!.arena.release();
  }
  expect(memories.size).toBeLessThan(10);
});

test("a record may be larger than the memory that is reused", () => {
  const arena = new RecordArena(new SlabPool());
  const record = Buffer.alloc(limits.recordBlocks.bytes, "huge");
  expect(arena.view(write(arena, record)).equals(record)).toBe(true);
});
