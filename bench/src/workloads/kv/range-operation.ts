import type { CallState, Operation } from "../../load/operation.ts";
import { headerRevision, ProtoScan } from "../../load/proto-scan.ts";
import type { Source } from "../../load/session.ts";
import { fieldBytes, putFieldHead } from "../../load/wire-write.ts";
import type { Deletes } from "./deletes.ts";

export interface RangeOptions extends Source {
  /** Keys of one request; 1 asks for a key, more for a range. */
  readonly span: number;
  readonly isSerializable?: boolean;
  readonly isKeysOnly?: boolean;
  readonly isCountOnly?: boolean;
  /** Knows which keys are missing. It can't be combined with a count or a stream. */
  readonly deletes?: Deletes | undefined;
}

/** Ranges over a key space that is filled: each response must hold exactly the keys that exist. */
export function rangeOperation(options: RangeOptions): Operation {
  const { keys, prng, span, deletes, isSerializable } = options;
  const flags = Buffer.from([
    ...(isSerializable ? [0x38, 1] : []),
    ...(options.isKeysOnly ? [0x40, 1] : []),
    ...(options.isCountOnly ? [0x48, 1] : []),
  ]);
  const check = rangeCheck(options);
  return {
    path: "/etcdserverpb.KV/Range",
    makesRevision: false,
    requestBytesMax: 2 * fieldBytes(keys.keyBytes) + flags.length,
    write(into, from, state) {
      const key = keys.pick(prng, span);
      state.key = key;
      // Until the response arrives, this is the oldest revision that it may have.
      if (deletes !== undefined && !isSerializable) state.revision = deletes.revision;
      let at = putFieldHead(into, from, 1, keys.keyBytes);
      at = keys.write(into, at, key);
      if (span > 1) {
        at = putFieldHead(into, at, 2, keys.keyBytes);
        at = keys.write(into, at, key + span);
      }
      for (let i = 0; i < flags.length; i++) into[at++] = flags[i]!;
      return at;
    },
    check,
  };
}

/**
 * The same range through RangeStream, whose chunks together must hold exactly the keys asked for.
 */
export function rangeStreamOperation(options: RangeOptions): Operation {
  const chunk = new ProtoScan();
  const response = new ProtoScan();
  const checkRecord = recordCheck(options, response);
  return {
    ...rangeOperation(options),
    path: "/etcdserverpb.KV/RangeStream",
    check(bytes, start, end, state) {
      chunk.reset(bytes, start, end);
      while (chunk.next()) {
        if (chunk.field !== 1) continue;
        response.reset(bytes, chunk.start, chunk.end);
        while (response.next()) {
          if (response.field !== 2) continue;
          const fault = checkRecord(bytes, state);
          if (fault !== undefined) return fault;
        }
        // Only the last chunk has a header.
        const revision = headerRevision(bytes, chunk.start, chunk.end);
        if (revision > 0) state.revision = revision;
      }
      return undefined;
    },
    checkEnd({ records, revision }) {
      if (records !== options.span) return `a range stream held ${records} keys`;
      return revision > 0 ? undefined : "a range stream has no header with a revision";
    },
  };
}

/**
 * Checks the current KeyValue of `response`, `key = 1` and `value = 5`, against the next key that
 * exists. `state.records` counts the keys of the range that are accounted for.
 */
function recordCheck(options: RangeOptions, response: ProtoScan) {
  const { keys, values, span, deletes, isKeysOnly } = options;
  const expected = Buffer.alloc(keys.keyBytes);
  const record = new ProtoScan();
  return (bytes: Buffer, state: CallState): string | undefined => {
    let keyStart = 0;
    let keyEnd = 0;
    let valueBytes = 0;
    record.reset(bytes, response.start, response.end);
    while (record.next()) {
      if (record.field === 5) valueBytes = record.end - record.start;
      if (record.field !== 1) continue;
      keyStart = record.start;
      keyEnd = record.end;
    }
    while (state.records < span) {
      const key = state.key + state.records++;
      const exists = deletes === undefined || deletes.exists(key, state.revision);
      keys.write(expected, 0, key);
      if (isEqual(bytes, keyStart, keyEnd, expected)) {
        if (exists === false) return "a range's response holds a deleted key";
        if (valueBytes === (isKeysOnly ? 0 : values.bytesOf(key))) return undefined;
        return `a range's response holds a value of ${valueBytes} bytes`;
      }
      if (exists) break;
    }
    return "a range's response holds another key";
  };
}

/** `kvs = 2`, `more = 3`, `count = 4` of a RangeResponse. */
function rangeCheck(options: RangeOptions): Operation["check"] {
  const { span, deletes } = options;
  const response = new ProtoScan();
  const checkRecord = recordCheck(options, response);
  return (bytes: Buffer, start: number, end: number, state: CallState) => {
    const revisionMin = state.revision;
    state.revision = headerRevision(bytes, start, end);
    if (state.revision < 1) return "a range's response has no header with a revision";
    if (state.revision < revisionMin) return "a range's response is older than an earlier write";
    let count = 0;
    let records = 0;
    response.reset(bytes, start, end);
    while (response.next()) {
      if (response.field === 4) count = response.varint;
      if (response.field !== 2) continue;
      const fault = checkRecord(bytes, state);
      if (fault !== undefined) return fault;
      records++;
    }
    if (count !== (deletes ? records : span)) return `a range's response counts ${count} keys`;
    if (deletes === undefined) {
      const wanted = options.isCountOnly ? 0 : span;
      return records === wanted ? undefined : `a range's response holds ${records} keys`;
    }
    for (let key = state.key + state.records; key < state.key + span; key++) {
      if (deletes.exists(key, state.revision)) return "a range's response lacks a key that exists";
    }
    deletes.reads.keys += span;
    deletes.reads.misses += span - records;
    return undefined;
  };
}

function isEqual(bytes: Buffer, start: number, end: number, expected: Buffer): boolean {
  if (end - start !== expected.length) return false;
  for (let i = 0; i < expected.length; i++) {
    if (bytes[start + i] !== expected[i]) return false;
  }
  return true;
}
