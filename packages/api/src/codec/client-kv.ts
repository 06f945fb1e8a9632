// A client's side of Range and Put. The generated codec took half the CPU time of a get within the
// process. These functions give the same results, except that every byte field is a Buffer.
import { varintSize, writeVarint } from "@kvorum/base";
import type { KeyValue } from "../gen/kv.ts";
import {
  PutRequest,
  type PutResponse,
  RangeRequest,
  type RangeResponse,
  type ResponseHeader,
} from "../gen/rpc.ts";
import { encodeMessage } from "./message.ts";
import { WireReader } from "./wire-reader.ts";

const NO_BYTES = Buffer.alloc(0);
const SERIALIZABLE = [0x38, 1];

/** Leaves all but the read of one key to the generated encoder. */
export function encodeRangeRequest(request: RangeRequest): Uint8Array {
  const { key, serializable } = request;
  const isPlain =
    key.length > 0 &&
    request.rangeEnd.length === 0 &&
    request.limit === 0 &&
    request.revision === 0 &&
    request.sortOrder === 0 &&
    request.sortTarget === 0 &&
    request.keysOnly === false &&
    request.countOnly === false &&
    request.minModRevision === 0 &&
    request.maxModRevision === 0 &&
    request.minCreateRevision === 0 &&
    request.maxCreateRevision === 0;
  if (!isPlain) return encodeMessage(RangeRequest, request);
  const message = Buffer.allocUnsafe(fieldBytes(key) + (serializable ? SERIALIZABLE.length : 0));
  const end = writeField(message, { at: 0, tag: 0x0a }, key);
  if (serializable) message.set(SERIALIZABLE, end);
  return message;
}

/** Leaves a put with options to the generated encoder. */
export function encodePutRequest(request: PutRequest): Uint8Array {
  const { key, value, lease, prevKv, ignoreValue, ignoreLease } = request;
  const hasOptions = lease !== 0n || prevKv || ignoreValue || ignoreLease;
  if (hasOptions || !(key.length > 0 && value.length > 0))
    return encodeMessage(PutRequest, request);
  const message = Buffer.allocUnsafe(fieldBytes(key) + fieldBytes(value));
  const at = writeField(message, { at: 0, tag: 0x0a }, key);
  writeField(message, { at, tag: 0x12 }, value);
  return message;
}

/** Keys and values are views of `message`. @throws WireError */
export function decodeRangeResponse(message: Buffer): RangeResponse {
  const reader = new WireReader(message);
  const response: RangeResponse = { header: undefined, kvs: [], more: false, count: 0 };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 0x12) response.kvs.push(readKeyValue(reader));
    else if (tag === 0x0a) response.header = readHeader(reader);
    else if (tag === 0x18) response.more = reader.bool();
    else if (tag === 0x20) response.count = reader.int64();
    else reader.skipField(tag);
  }
  return response;
}

/** @throws WireError */
export function decodePutResponse(message: Buffer): PutResponse {
  const reader = new WireReader(message);
  const response: PutResponse = { header: undefined, prevKv: undefined };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 0x0a) response.header = readHeader(reader);
    else if (tag === 0x12) response.prevKv = readKeyValue(reader);
    else reader.skipField(tag);
  }
  return response;
}

function readHeader(reader: WireReader): ResponseHeader {
  const header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
  for (const end = reader.delimited(); reader.position < end;) {
    const tag = reader.tag();
    if (tag === 0x08) header.clusterId = reader.uint64();
    else if (tag === 0x10) header.memberId = reader.uint64();
    else if (tag === 0x18) header.revision = reader.int64();
    else if (tag === 0x20) header.raftTerm = reader.int64();
    else reader.skipField(tag);
  }
  return header;
}

function readKeyValue(reader: WireReader): KeyValue {
  const pair: KeyValue = {
    key: NO_BYTES,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    value: NO_BYTES,
    lease: 0n,
  };
  for (const end = reader.delimited(); reader.position < end;) {
    const tag = reader.tag();
    if (tag === 0x0a) pair.key = reader.bytes();
    else if (tag === 0x10) pair.createRevision = reader.int64();
    else if (tag === 0x18) pair.modRevision = reader.int64();
    else if (tag === 0x20) pair.version = reader.int64();
    else if (tag === 0x2a) pair.value = reader.bytes();
    else if (tag === 0x30) pair.lease = reader.bigint64();
    else reader.skipField(tag);
  }
  return pair;
}

function fieldBytes({ length }: Uint8Array): number {
  return 1 + varintSize(length) + length;
}

/** @returns where the field ends */
function writeField(into: Buffer, { at, tag }: { at: number; tag: number }, bytes: Uint8Array) {
  into[at] = tag;
  const start = writeVarint(into, at + 1, bytes.length);
  into.set(bytes, start);
  return start + bytes.length;
}
