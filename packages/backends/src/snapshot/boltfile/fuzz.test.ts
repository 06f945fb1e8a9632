import { compareBytes, createPrng } from "@kvorum/base";
import { FUZZ_TIMEOUT_MS, fuzz, type IntegerField, type Mutator } from "@kvorum/base/testing";
import { beforeAll, expect, test } from "vitest";
import { BackendError, BUCKETS } from "../../port/port.ts";
import { checkBoltFile } from "./check.ts";
import {
  decodePageHeader,
  ELEMENT_BYTES,
  ELEMENT_IS_BUCKET,
  FLAG_BRANCH,
  FLAG_FREELIST,
  FLAG_LEAF,
  PAGE_HEADER_BYTES,
} from "./format.ts";
import { hashKvOfFile } from "./hash-kv.ts";
import { decodeMeta, encodeMetaPage, type Meta } from "./meta.ts";
import { readBoltFile } from "./read.ts";
import { snapshotStatus } from "./snapshot-status.ts";
import {
  type Contents,
  collectBytes,
  collectRecords,
  memoryFile,
  randomRecords,
  sourceOf,
  testData,
} from "./test-support.ts";
import { verifySnapshotFile } from "./verify-snapshot.ts";
import { writeBoltFile } from "./write.ts";

interface Sample {
  readonly bytes: Buffer;
  readonly meta: Meta;
  /** Where the pages of trees and freelists begin. */
  readonly pages: readonly number[];
}

const samples: Sample[] = [];
/** The records of a snapshot that etcd has written. */
const etcdContents: Contents = {};

beforeAll(async () => {
  const key = randomRecords(createPrng(1), { count: 200, keyBytesMax: 60, valueBytesMax: 900 });
  const names = ["p512-freelist", "p4096-nested", "p1024-nofreelist"];
  const snapshot = testData("etcd-3.7.1.snap.gz");
  const files = [await fileOf({ key }), snapshot, testData("etcd-3.4.23.snap.gz")];
  samples.push(
    ...[...files, ...names.map((name) => testData(`bbolt-${name}.db.gz`))].map(sampleOf),
  );
  const bolt = await readBoltFile(memoryFile(snapshot));
  for (const bucket of BUCKETS) {
    etcdContents[bucket] = (await collectRecords(bolt.scan(bucket))).slice(0, 40);
  }
});

test("a mutated database file is read or refused", { timeout: FUZZ_TIMEOUT_MS }, async () => {
  const outcomes = await fuzz({ name: "database file", inputs: 500, run });
  const reached = ["hashkv: read", "multiple references", "does not fit", "cannot unmarshal value"];
  for (const outcome of reached) expect(outcomes).toContain(outcome);
});

async function run(mutator: Mutator, count: (outcome: string) => void): Promise<void> {
  const bytes = mutator.oneIn(4) ? await withMutatedRecords(mutator) : withMutatedPages(mutator);
  const file = memoryFile(bytes, "db");
  const attempt = async (name: string, read: () => Promise<unknown>) => {
    try {
      await read();
      count(`${name}: read`);
    } catch (error) {
      if (!(error instanceof BackendError) || error.code !== "FORMAT") throw error;
      count(`${name}: ${error.message.split("\n")[0]!.replace(/\[.*/, "")}`);
    }
  };
  await attempt("scan", async () => {
    const bolt = await readBoltFile(file, { nestedBuckets: mutator.pick(["error", "skip"]) });
    for (const bucket of bolt.buckets) {
      let last: Uint8Array | undefined;
      for await (const { keys } of bolt.scan(bucket)) {
        for (const key of keys) {
          if (last !== undefined && compareBytes(last, key) >= 0) throw new Error("keys descend");
          last = key;
        }
      }
    }
  });
  await attempt("check", async () => {
    for (const problem of (await checkBoltFile(file)).problems.slice(0, 1)) count(problem);
  });
  await attempt("status", () => snapshotStatus(file));
  await attempt("hashkv", () => hashKvOfFile(file, mutator.pick([0, 0, 3])));
  if (mutator.oneIn(20)) {
    await attempt("verify", () => verifySnapshotFile(file, { skipHashCheck: false }));
  }
}

/** Sound pages around revisions and values that etcd never writes. */
function withMutatedRecords(mutator: Mutator): Promise<Buffer> {
  const bucket = mutator.pick(["key", "meta"] as const);
  const records = new Map(
    etcdContents[bucket]!.map(([key, value]) => [key.toString("latin1"), value]),
  );
  for (let changes = 1 + mutator.below(3); changes > 0; changes--) {
    const [key, value] = mutator.pick([...records]);
    const otherKey = mutator.bytes(Buffer.from(key, "latin1")).toString("latin1", 0, 200);
    if (mutator.oneIn(3)) records.set(otherKey || key, value);
    else records.set(key, mutator.protobuf(value));
  }
  const sorted = [...records.keys()].sort();
  return fileOf({
    ...etcdContents,
    [bucket]: sorted.map((key) => [Buffer.from(key, "latin1"), records.get(key)]),
  });
}

function withMutatedPages(mutator: Mutator): Buffer {
  const sample = mutator.pick(samples);
  const { meta, pages } = sample;
  let bytes: Buffer = Buffer.from(sample.bytes);
  for (let changes = 1 + mutator.below(3); changes > 0; changes--) {
    const page = mutator.oneIn(6) ? meta.rootPage * meta.pageSize : mutator.pick(pages);
    if (mutator.oneIn(10)) mutateMeta(mutator, bytes, meta);
    else if (mutator.oneIn(15)) bytes = mutator.bytes(bytes);
    else {
      const field = fieldIn(mutator, sample.bytes, page);
      const isPageId = field.bytes === 8 && field.at + 8 <= bytes.length;
      // A page of the file makes a cycle or a shared subtree.
      if (isPageId && mutator.oneIn(2)) {
        bytes.writeBigUInt64LE(BigInt(mutator.pick(pages) / meta.pageSize), field.at);
      } else mutator.overwrite(bytes, field);
    }
  }
  return bytes;
}

/** Writes both meta pages with a right checksum. */
function mutateMeta(mutator: Mutator, bytes: Buffer, valid: Meta): void {
  if (bytes.length < 2 * valid.pageSize) return;
  const name = mutator.pick(["rootPage", "freelistPage", "pageCount", "pageSize"] as const);
  const value =
    name === "pageSize"
      ? 2 ** mutator.below(32)
      : Number(mutator.integer(BigInt(valid[name] ?? valid.rootPage)) % 2n ** 63n);
  for (const id of [0, 1]) {
    encodeMetaPage(bytes, id * valid.pageSize, { ...valid, [name]: value, id });
  }
}

/** A field of the page's header, of an element, or of a bucket and its inline page. */
function fieldIn(mutator: Mutator, bytes: Buffer, page: number): IntegerField {
  const { flags, count } = decodePageHeader(bytes.subarray(page));
  const among = (start: number, widths: readonly number[]): IntegerField => {
    const index = mutator.below(widths.length);
    return {
      at: widths.slice(0, index).reduce((sum, each) => sum + each, start),
      bytes: widths[index]!,
    };
  };
  if (count === 0 || mutator.oneIn(4)) return among(page, [8, 2, 2, 4]);
  const elements = page + PAGE_HEADER_BYTES;
  if (flags === FLAG_FREELIST) return { at: elements + 8 * mutator.below(count), bytes: 8 };
  const element = elements + ELEMENT_BYTES * mutator.below(count);
  if (flags === FLAG_BRANCH) return among(element, [4, 4, 8]);
  const key = element + bytes.readUInt32LE(element + 4);
  const value = key + bytes.readUInt32LE(element + 8);
  if (bytes.readUInt32LE(element) === ELEMENT_IS_BUCKET && mutator.oneIn(2)) {
    const isInline = bytes.readBigUInt64LE(value) === 0n;
    return isInline && mutator.oneIn(2) ? fieldIn(mutator, bytes, value + 16) : among(value, [8]);
  }
  return mutator.oneIn(5) ? among(key, [1, 4]) : among(element, [4, 4, 4, 4]);
}

async function fileOf(contents: Contents): Promise<Buffer> {
  return collectBytes(await writeBoltFile(sourceOf(contents), { pageSize: 512 }));
}

function sampleOf(bytes: Buffer): Sample {
  const first = decodeMeta(bytes, 0);
  if (!first.ok) throw new Error(first.reason);
  const second = decodeMeta(bytes, first.meta.pageSize);
  const { meta } = second.ok && second.meta.txid > first.meta.txid ? second : first;
  const starts = Array.from({ length: meta.pageCount }, (_, id) => id * meta.pageSize);
  const pages = starts.filter((at) => {
    const { id, flags } = decodePageHeader(bytes.subarray(at));
    return id * meta.pageSize === at && [FLAG_BRANCH, FLAG_LEAF, FLAG_FREELIST].includes(flags);
  });
  return { bytes, meta, pages };
}
