import {
  type ClusterId,
  type MainRevision,
  type MemberId,
  type Term,
  varintSize,
} from "@kvorum/base";
import type {
  RawDeleteRangeResponse,
  RawList,
  RawPutResponse,
  RawRangeResponse,
  RawResponse,
  RawTxnResponse,
} from "../raw.ts";
import { WireWriter } from "./wire-writer.ts";

/**
 * Encodes the key-value responses, splicing in the stored KeyValue bytes. Sizes are computed first,
 * so each length is written before its content and nothing is moved.
 */

/** The ResponseHeader of one member: its ids are encoded once. */
export class HeaderEncoder {
  readonly #ids: Buffer;
  readonly #writer = new WireWriter();

  constructor(options: { readonly clusterId: ClusterId; readonly memberId: MemberId }) {
    const writer = new WireWriter();
    writer.byte(0x08);
    writer.varintBigint(options.clusterId);
    writer.byte(0x10);
    writer.varintBigint(options.memberId);
    this.#ids = writer.toBytes();
  }

  /** Bytes of the header message. */
  size(revision: MainRevision, term: Term): number {
    return this.#ids.length + numberFieldSize(revision) + numberFieldSize(term);
  }

  /** The header message alone. */
  write(writer: WireWriter, revision: MainRevision, term: Term): void {
    writer.raw(this.#ids);
    writeNumberField(writer, 0x18, revision);
    writeNumberField(writer, 0x20, term);
  }

  /** The header message alone, in bytes of its own. */
  encode(revision: MainRevision, term: Term): Buffer {
    this.#writer.reset();
    this.write(this.#writer, revision, term);
    return this.#writer.toBytes();
  }
}

/**
 * The position of a list that is left out of an encoded response. The response's lengths already
 * include it.
 */
export interface Gap {
  /** Its offset in the encoded response. */
  readonly at: number;
  readonly list: RawList;
}

/** The gaps in the response being written; there are nearly always none. */
let gaps: Gap[] | undefined;

/** A list up to this size is copied into the response if it is read. A longer one leaves a gap. */
const COPIED_LIST_BYTES_MAX = 16 * 1024;

/**
 * Writes a response with its full header (field 1) into `writer`.
 * @returns its gaps in order; undefined if the response is complete
 */
export function writeResponse(
  writer: WireWriter,
  header: HeaderEncoder,
  term: Term,
  response: RawResponse,
): readonly Gap[] | undefined {
  writer.reset();
  writer.byte(0x0a);
  writer.varint(header.size(response.revision, term));
  header.write(writer, response.revision, term);
  writeBody(writer, response);
  const left = gaps;
  gaps = undefined;
  return left;
}

/** What only the last message of a RangeStream has. */
export interface RangeEnd extends Pick<RawRangeResponse, "revision" | "more" | "count"> {
  readonly header: HeaderEncoder;
  readonly term: Term;
}

/**
 * Writes one message of a RangeStream into `writer`, except its records: the response in field 1.
 * @returns the offset at which the `listBytes` of the records belong
 */
export function writeRangeChunk(writer: WireWriter, listBytes: number, end?: RangeEnd): number {
  writer.reset();
  writer.byte(0x0a);
  if (end === undefined) {
    writer.varint(listBytes);
    return writer.length;
  }
  const headerSize = end.header.size(end.revision, end.term);
  writer.varint(delimitedSize(headerSize) + listBytes + rangeTailSize(end));
  writer.byte(0x0a);
  writer.varint(headerSize);
  end.header.write(writer, end.revision, end.term);
  const at = writer.length;
  writeRangeTail(writer, end);
  return at;
}

/** Field size of a number that is left out when 0; tags here are one byte. */
function numberFieldSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

function writeNumberField(writer: WireWriter, tag: number, value: number): void {
  if (value === 0) return;
  writer.byte(tag);
  writer.varint(value);
}

function delimitedSize(length: number): number {
  return 1 + varintSize(length) + length;
}

/** Bytes of all fields but the header. */
function bodySize(response: RawResponse): number {
  switch (response.kind) {
    case "range":
      return response.kvs.listBytes + rangeTailSize(response);
    case "put":
      if (response.prevKv === undefined) return response.unread?.listBytes ?? 0;
      return delimitedSize(response.prevKv.length);
    case "deleteRange":
      return numberFieldSize(response.deleted) + listSize(response.prevKvs, response.unread);
    case "txn": {
      let size = response.succeeded ? 2 : 0;
      for (const inner of response.responses)
        size += delimitedSize(delimitedSize(innerSize(inner)));
      return size;
    }
  }
}

function listSize(items: readonly Uint8Array[], unread: RawList | undefined): number {
  let size = unread?.listBytes ?? 0;
  for (let i = 0; i < items.length; i++) size += delimitedSize(items[i]!.length);
  return size;
}

function writeBody(writer: WireWriter, response: RawResponse): void {
  switch (response.kind) {
    case "range":
      writeList(writer, response.kvs);
      writeRangeTail(writer, response);
      break;
    case "put":
      writePutBody(writer, response);
      break;
    case "deleteRange":
      writeDeleteRangeBody(writer, response);
      break;
    case "txn":
      writeTxnBody(writer, response);
      break;
  }
}

function writeList(writer: WireWriter, list: RawList | undefined): void {
  if (list === undefined || list.listBytes === 0) return;
  const { listBytes } = list;
  if (list.readyBytes === listBytes && listBytes <= COPIED_LIST_BYTES_MAX) {
    writer.reserve(listBytes);
    list.takeReady().copyNext(writer.buffer, writer.length, listBytes);
    writer.length += listBytes;
    return;
  }
  gaps ??= [];
  gaps.push({ at: writer.length, list });
}

type RangeTail = Pick<RawRangeResponse, "more" | "count">;

function rangeTailSize({ more, count }: RangeTail): number {
  return (more ? 2 : 0) + numberFieldSize(count);
}

function writeRangeTail(writer: WireWriter, { more, count }: RangeTail): void {
  if (more) {
    writer.byte(0x18);
    writer.byte(1);
  }
  writeNumberField(writer, 0x20, count);
}

function writePutBody(writer: WireWriter, response: RawPutResponse): void {
  if (response.prevKv !== undefined) writer.delimited(0x12, response.prevKv);
  else writeList(writer, response.unread);
}

function writeDeleteRangeBody(writer: WireWriter, response: RawDeleteRangeResponse): void {
  writeNumberField(writer, 0x10, response.deleted);
  writer.list(0x1a, response.prevKvs);
  writeList(writer, response.unread);
}

function writeTxnBody(writer: WireWriter, response: RawTxnResponse): void {
  if (response.succeeded) {
    writer.byte(0x10);
    writer.byte(1);
  }
  for (const inner of response.responses) {
    const headerSize = innerHeaderSize(inner);
    const size = delimitedSize(headerSize) + bodySize(inner);
    writer.byte(0x1a);
    writer.varint(delimitedSize(size));
    writer.byte(OP_TAG[inner.kind]);
    writer.varint(size);
    writer.byte(0x0a);
    writer.varint(headerSize);
    if (headerSize > 0) writeNumberField(writer, 0x18, inner.revision);
    writeBody(writer, inner);
  }
}

const OP_TAG = { range: 0x0a, put: 0x12, deleteRange: 0x1a, txn: 0x22 } as const;

/** A nested transaction's header is present and empty; the others' holds the revision alone. */
function innerHeaderSize(response: RawResponse): number {
  return response.kind === "txn" ? 0 : numberFieldSize(response.revision);
}

function innerSize(response: RawResponse): number {
  return delimitedSize(innerHeaderSize(response)) + bodySize(response);
}
