import { createPrng } from "@kvorum/base";
import type { Operation } from "../load/operation.ts";
import { headerRevision, ProtoScan } from "../load/proto-scan.ts";
import { fieldBytes, putFieldHead } from "../load/wire-write.ts";
import { type Dataset, PAGE_KEYS } from "../workloads/kv/dataset.ts";
import { checkPut } from "../workloads/kv/put-operation.ts";
import type { SnapshotProfile, Write } from "./snapshot-profile.ts";

/**
 * Requests for a store that was restored from a snapshot. Reads go to all keys alike and expect the
 * snapshot's value lengths, so they must come before any put. No error text names a key or value.
 */
export function snapshotDataset(profile: SnapshotProfile, seed: number): Dataset {
  const { keys, writes } = profile;
  const prng = createPrng(seed);
  const range = (span: number): Operation =>
    rangeOf(profile, { first: prng.below(keys.length - span + 1), span });
  return {
    put: () => putOf(writes[prng.below(writes.length)]!),
    get: () => range(1),
    inOrder() {
      let next = 0;
      return () => rangeOf(profile, { first: next++ % keys.length, span: 1 });
    },
    page: () => range(Math.min(PAGE_KEYS, keys.length)),
    count: () => rangeOf(profile, { first: 0, span: keys.length, isCountOnly: true }),
  };
}

/** `key = 1`, `value = 2` of a PutRequest. */
function putOf({ key, value }: Write): Operation {
  return {
    path: "/etcdserverpb.KV/Put",
    makesRevision: true,
    requestBytesMax: fieldBytes(key.length) + fieldBytes(value.length),
    write(into, from) {
      let at = putFieldHead(into, from, 1, key.length);
      into.set(key, at);
      at += key.length;
      // An encoder leaves an empty field out.
      if (value.length > 0) at = putFieldHead(into, at, 2, value.length);
      into.set(value, at);
      return at + value.length;
    },
    check: checkPut,
  };
}

interface Span {
  /** Index into the profile's keys. */
  readonly first: number;
  readonly span: number;
  readonly isCountOnly?: boolean;
}

const COUNT_ONLY = Buffer.from([0x48, 1]);

/** `key = 1`, `range_end = 2`, `count_only = 9` of a RangeRequest. */
function rangeOf(profile: SnapshotProfile, wanted: Span): Operation {
  const { first, span, isCountOnly } = wanted;
  const key = profile.keys[first]!;
  const rangeEnd = span === 1 ? "" : `${profile.keys[first + span - 1]}\0`;
  return {
    path: "/etcdserverpb.KV/Range",
    makesRevision: false,
    requestBytesMax: fieldBytes(key.length) + fieldBytes(rangeEnd.length) + COUNT_ONLY.length,
    write(into, from) {
      let at = putText(into, putFieldHead(into, from, 1, key.length), key);
      if (span > 1) at = putText(into, putFieldHead(into, at, 2, rangeEnd.length), rangeEnd);
      return isCountOnly ? at + COUNT_ONLY.copy(into, at) : at;
    },
    check: (bytes, start, end) => rangeFault(profile, wanted, { bytes, start, end }),
  };
}

function putText(into: Buffer, at: number, text: string): number {
  return at + into.write(text, at, "latin1");
}

const [response, record] = [new ProtoScan(), new ProtoScan()];

/** `kvs = 2`, `count = 4` of a RangeResponse; `key = 1`, `value = 5` of a KeyValue. */
function rangeFault(
  { keys, valueBytes }: SnapshotProfile,
  { first, span, isCountOnly }: Span,
  { bytes, start, end }: { bytes: Buffer; start: number; end: number },
): string | undefined {
  if (headerRevision(bytes, start, end) < 1)
    return "a range's response has no header with a revision";
  let [count, records] = [0, 0];
  response.reset(bytes, start, end);
  while (response.next()) {
    if (response.field === 4) count = response.varint;
    if (response.field !== 2) continue;
    let [key, length] = ["", 0];
    record.reset(bytes, response.start, response.end);
    while (record.next()) {
      if (record.field === 1) key = bytes.latin1Slice(record.start, record.end);
      if (record.field === 5) length = record.end - record.start;
    }
    if (key !== keys[first + records]) return "a range's response holds another key";
    if (length !== valueBytes[first + records]) return "a range's response holds another value";
    records++;
  }
  if (count !== span) return `a range's response counts ${count} keys`;
  return records === (isCountOnly ? 0 : span)
    ? undefined
    : `a range's response holds ${records} keys`;
}
