import {
  etcdserverpb,
  HeaderEncoder,
  mvccpb,
  type RawBatch,
  type RawList,
  WireWriter,
} from "@kvorum/api";
import { type ClusterId, type MemberId, SimulatedClock } from "@kvorum/base";
import type { MessagePart, SplicedMessage, StreamCall, UnaryCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { Responder } from "./responder.ts";

const TERM = 3;

const header = new HeaderEncoder({ clusterId: 7n as ClusterId, memberId: 8n as MemberId });
const clock = new SimulatedClock();
const readQueue = new WorkQueue("reads", clock);
const responder = new Responder({
  clock,
  readQueue,
  header,
  term: () => TERM,
  revision: () => 900,
});

/** Collects what is sent, whichever way it goes. */
class Recorder {
  sent = Buffer.alloc(0);
  sources = 0;

  readonly respondCopy = (scratch: Uint8Array, length: number): void => {
    this.sent = Buffer.from(scratch.subarray(0, length));
  };
  readonly respondSpliced = (message: SplicedMessage): void => {
    const { head, headBytes, body, bodyStart, bodyEnd, tail } = message;
    this.sent = Buffer.concat([
      head.subarray(0, headBytes),
      body.subarray(bodyStart, bodyEnd),
      tail,
    ]);
  };
  readonly respondParts = (parts: readonly MessagePart[]): void => {
    this.sent = Buffer.concat(parts.map((part) => this.#bytesOf(part)));
  };
  readonly writeParts = (parts: readonly MessagePart[]): boolean => {
    this.respondParts(parts);
    return true;
  };

  #bytesOf(part: MessagePart): Uint8Array {
    if (part instanceof Uint8Array) return part;
    this.sources++;
    const bytes = new Uint8Array(part.length);
    part.copyNext(bytes, 0, part.length);
    return bytes;
  }
}

const { RangeResponse, RangeStreamResponse } = etcdserverpb;
const IDS = { clusterId: 7n, memberId: 8n, raftTerm: TERM };

/** KeyValues, and the same as a batch and as a list that is wholly read. */
function recordsOf(count: number) {
  const kvs = Array.from({ length: count }, (_, i) =>
    mvccpb.KeyValue.create({ value: Buffer.alloc(100 + (i % 90), i) }),
  );
  const bytes = RangeResponse.encode(RangeResponse.create({ kvs })).finish();
  const { length } = bytes;
  const batch = { length, copyNext: (into, at, _count) => into.set(bytes, at) } as RawBatch;
  const list = { listBytes: length, readyBytes: length, takeReady: () => batch } as RawList;
  return { kvs, batch, list };
}

test.each([0, 5, 500])(
  "a range of %i records is served in the bytes of its encoding",
  (records) => {
    for (const more of [false, true]) {
      const { kvs, list } = recordsOf(records);
      const recorder = new Recorder();
      const response = { kind: "range", revision: 1_000, kvs: list, more, count: 570 } as const;
      responder.respond(recorder as unknown as UnaryCall, response);
      const expected = { header: { ...IDS, revision: 1_000 }, kvs, more, count: 570 };
      expect(recorder.sent.equals(RangeResponse.encode(expected).finish())).toBe(true);
      expect(recorder.sources).toBe(records === 500 ? 1 : 0);
    }
  },
);

test("each message of a stream is served in the bytes of its encoding", () => {
  for (const last of [undefined, { revision: 1_000, more: true, count: 570 }]) {
    const { kvs, batch } = recordsOf(500);
    const recorder = new Recorder();
    responder.sendChunk(recorder as unknown as StreamCall, { kvs: batch, last });
    const end = last && { ...last, header: { ...IDS, revision: last.revision } };
    const expected = RangeStreamResponse.create({ rangeResponse: { kvs, ...end } });
    expect(recorder.sent.equals(RangeStreamResponse.encode(expected).finish())).toBe(true);
  }
});

test("one record is served in the bytes of its encoding, with a header that is kept", () => {
  let term = TERM;
  const keeping = new Responder({
    clock,
    readQueue,
    header,
    term: () => term,
    revision: () => 900,
  });
  const writer = new WireWriter();
  const records = [undefined, 0, 1, 127, 128, 20_000];
  // The header is made anew when either number changes, and only then.
  for (const [revision, nextTerm] of [
    [1, 3] as const,
    [1, 3] as const,
    [300, 3] as const,
    [300, 4] as const,
    [2 ** 40, 4] as const,
    [1, 3] as const,
  ]) {
    term = nextTerm;
    for (const length of records) {
      const kvs = length === undefined ? [] : [Buffer.alloc(length, 7)];
      const recorder = new Recorder();
      // It stands within other bytes, as it does in the store's memory.
      const bytes = Buffer.concat([Buffer.alloc(5), ...kvs, Buffer.alloc(3)]);
      const place = { bytes, start: 5, end: bytes.length - 3 };
      const found = length === undefined ? undefined : place;
      keeping.respondRecord(recorder as unknown as UnaryCall, revision, found);
      writer.reset();
      writer.delimited(0x0a, header.encode(revision, term));
      writer.list(0x12, kvs);
      if (length !== undefined) writer.raw(Buffer.of(0x20, 1));
      expect(recorder.sent.toString("hex")).toBe(writer.toBytes().toString("hex"));
    }
  }
});

test("a response with a body of its own begins with the header", () => {
  const body = Buffer.from("1805", "hex");
  const { encode, create } = etcdserverpb.LeaseGrantResponse;
  const ids = { clusterId: 7n, memberId: 8n, raftTerm: TERM };
  for (const revision of [undefined, 0, 5]) {
    const expected = create({ header: { ...ids, revision: revision ?? 900 }, TTL: 5 });
    expect(responder.withHeader(body, revision)).toEqual(Buffer.from(encode(expected).finish()));
  }
});
