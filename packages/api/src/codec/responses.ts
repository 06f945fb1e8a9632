import {
  type ClusterId,
  type MainRevision,
  type MemberId,
  type Term,
  varintSize,
} from "@kvorum/base";
import type {
  RawDeleteRangeResponse,
  RawPutResponse,
  RawRangeResponse,
  RawResponse,
  RawTxnResponse,
  UnreadList,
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
 * The position of unread records in an encoded response. The response's lengths already include
 * them.
 */
export interface Gap {
  /** Their offset in the encoded response. */
  readonly at: number;
  /** The tag that precedes each record and its length. */
  readonly tag: number;
  readonly unread: UnreadList;
}

/** The gaps in the response being written; there are nearly always none. */
let gaps: Gap[] | undefined;

/**
 * The most bytes reserved up front for a response. Unread records need none, and the writer grows
 * on demand.
 */
const RESERVED_BYTES_MAX = 1024 ** 2;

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
  writer.reserve(Math.min(bodySize(response), RESERVED_BYTES_MAX) + 64);
  writer.byte(0x0a);
  writer.varint(header.size(response.revision, term));
  header.write(writer, response.revision, term);
  writeBody(writer, response);
  const left = gaps;
  gaps = undefined;
  return left;
}

/**
 * One message of a RangeStream, left in `writer`: the response in field 1, with its header only
 * when `header` is given.
 */
export function writeRangeChunk(
  writer: WireWriter,
  response: Omit<RawRangeResponse, "unread">,
  header?: { readonly encoder: HeaderEncoder; readonly term: Term },
): void {
  const headerSize = header === undefined ? 0 : header.encoder.size(response.revision, header.term);
  const size = bodySize(response) + (header === undefined ? 0 : delimitedSize(headerSize));
  writer.reset();
  writer.reserve(size + 64);
  writer.byte(0x0a);
  writer.varint(size);
  if (header !== undefined) {
    writer.byte(0x0a);
    writer.varint(headerSize);
    header.encoder.write(writer, response.revision, header.term);
  }
  writeBody(writer, response);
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
    case "range": {
      const { kvs, unread, more, count } = response;
      return listSize(kvs, unread) + (more ? 2 : 0) + numberFieldSize(count);
    }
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

function listSize(items: readonly Uint8Array[], unread: UnreadList | undefined): number {
  let size = unread?.listBytes ?? 0;
  for (let i = 0; i < items.length; i++) size += delimitedSize(items[i]!.length);
  return size;
}

function writeBody(writer: WireWriter, response: RawResponse): void {
  switch (response.kind) {
    case "range":
      writeRangeBody(writer, response);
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

function leaveGap({ length: at }: WireWriter, tag: number, unread: UnreadList | undefined): void {
  if (unread === undefined) return;
  gaps ??= [];
  gaps.push({ at, tag, unread });
}

function writeRangeBody(writer: WireWriter, response: RawRangeResponse): void {
  writer.list(0x12, response.kvs);
  leaveGap(writer, 0x12, response.unread);
  if (response.more) {
    writer.byte(0x18);
    writer.byte(1);
  }
  writeNumberField(writer, 0x20, response.count);
}

function writePutBody(writer: WireWriter, response: RawPutResponse): void {
  if (response.prevKv !== undefined) writer.delimited(0x12, response.prevKv);
  else leaveGap(writer, 0x12, response.unread);
}

function writeDeleteRangeBody(writer: WireWriter, response: RawDeleteRangeResponse): void {
  writeNumberField(writer, 0x10, response.deleted);
  writer.list(0x1a, response.prevKvs);
  leaveGap(writer, 0x1a, response.unread);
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
