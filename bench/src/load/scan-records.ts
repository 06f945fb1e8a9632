// Decoders for the messages that carry records. The generated ones take several times as long, as
// they make a bigint of each number. Keys and values are views of the bytes that are given.
import type { etcdserverpb, mvccpb } from "@kvorum/api";
import { varintValue64 } from "@kvorum/base";
import { headerRevision, ProtoScan } from "./proto-scan.ts";

const NO_BYTES = Buffer.alloc(0);
const outer = new ProtoScan();
const inner = new ProtoScan();

export interface ScannedRange extends Pick<etcdserverpb.RangeResponse, "kvs" | "more" | "count"> {
  /** The revision in the header; -1 without one. */
  readonly revision: number;
}

/** Reads a RangeResponse: `kvs = 2`, `more = 3`, `count = 4`. @throws BenchError "PROTOCOL" */
export function scanRange(bytes: Buffer): ScannedRange {
  const revision = headerRevision(bytes, 0, bytes.length);
  const range = { revision, kvs: [] as mvccpb.KeyValue[], more: false, count: 0 };
  outer.reset(bytes, 0, bytes.length);
  while (outer.next()) {
    if (outer.field === 2) range.kvs.push(scanRecord(bytes, outer));
    else if (outer.field === 3) range.more = outer.varint !== 0;
    else if (outer.field === 4) range.count = outer.varint;
  }
  return range;
}

/** Reads an Event: `type = 1`, `kv = 2`, `prev_kv = 3`. @throws BenchError "PROTOCOL" */
export function scanEvent(bytes: Buffer, start: number, end: number): mvccpb.Event {
  const event: mvccpb.Event = { type: 0, kv: undefined, prevKv: undefined };
  outer.reset(bytes, start, end);
  while (outer.next()) {
    if (outer.field === 1) event.type = outer.varint as mvccpb.Event["type"];
    else if (outer.field === 2) event.kv = scanRecord(bytes, outer);
    else if (outer.field === 3) event.prevKv = scanRecord(bytes, outer);
  }
  return event;
}

function scanRecord(bytes: Buffer, { start, end }: ProtoScan): mvccpb.KeyValue {
  const record: mvccpb.KeyValue = {
    key: NO_BYTES,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    value: NO_BYTES,
    lease: 0n,
  };
  inner.reset(bytes, start, end);
  while (inner.next()) {
    if (inner.field === 1) record.key = bytes.subarray(inner.start, inner.end);
    else if (inner.field === 2) record.createRevision = inner.varint;
    else if (inner.field === 3) record.modRevision = inner.varint;
    else if (inner.field === 4) record.version = inner.varint;
    else if (inner.field === 5) record.value = bytes.subarray(inner.start, inner.end);
    else if (inner.field === 6) {
      record.lease = BigInt.asIntN(64, varintValue64(bytes, inner.fieldStart + 1, inner.offset));
    }
  }
  return record;
}
