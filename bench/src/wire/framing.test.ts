import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { Flag, FrameType } from "@kvorum/grpc/http2";
import { describe, expect, it } from "vitest";
import { FrameReader } from "./frame-reader.ts";
import { MessageAssembler, messageEnd } from "./message-assembler.ts";
import { SendQueue } from "./send-queue.ts";

const seed = testSeed();

/** Cuts bytes at random places. */
function cut(bytes: Buffer, prng: ReturnType<typeof createPrng>, longest: number): Buffer[] {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = Math.min(bytes.length, at + 1 + prng.below(longest));
    parts.push(bytes.subarray(at, end));
    at = end;
  }
  return parts;
}

describe("FrameReader", () => {
  it.each([1, 8, 30, 1000])("delivers all frames from reads of up to %i bytes", (longest) => {
    const prng = createPrng(seed);
    const frames = Array.from({ length: 200 }, (_, i) => ({
      type: prng.below(2) === 0 ? FrameType.DATA : FrameType.HEADERS,
      flags: Flag.END_STREAM | (prng.below(3) === 0 ? Flag.PADDED : 0),
      streamId: 2 ** 24 + i,
      payload: Buffer.from(Array.from({ length: prng.below(40) }, () => prng.below(256))),
    }));
    const bytes = Buffer.concat(
      frames.flatMap(({ type, flags, streamId, payload }) => {
        const header = Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, 0]);
        header.writeUInt32BE(streamId, 5);
        return [header, payload];
      }),
    );
    const seen: typeof frames = [];
    let parts: Buffer[] = [];
    const reader = new FrameReader((type, flags, streamId, read, start, end) => {
      parts.push(Buffer.from(read.subarray(start, end)));
      if (flags === Flag.NONE) return;
      if (type !== FrameType.DATA || flags & Flag.PADDED) expect(parts).toHaveLength(1);
      seen.push({ type: type as 0, flags, streamId, payload: Buffer.concat(parts) });
      parts = [];
    });
    const shared = Buffer.alloc(longest + 20);
    for (const read of cut(bytes, prng, longest)) reader.push(shared, read.copy(shared));
    expect(seen).toEqual(frames);
  });

  it("refuses a frame above the size that the client allows", () => {
    const header = Buffer.from([0, 0x40, 1, 0, 0, 0, 0, 0, 1]);
    expect(() => new FrameReader(() => undefined).push(header, 9)).toThrow("frame of 16385 bytes");
  });
});

describe("MessageAssembler", () => {
  it.each([1, 4, 7, 1000])("puts messages together from pieces of up to %i bytes", (longest) => {
    const prng = createPrng(seed);
    const messages = Array.from({ length: 30 }, (_, i) => Buffer.alloc(prng.below(40), i));
    const bytes = Buffer.concat(
      messages.flatMap((message) => {
        const prefix = Buffer.alloc(5);
        prefix.writeUInt32BE(message.length, 1);
        return [prefix, message];
      }),
    );
    const assembler = new MessageAssembler();
    const seen: Buffer[] = [];
    for (const part of cut(bytes, prng, longest)) {
      for (let at = 0; at < part.length;) {
        at = assembler.push(part, at, part.length, (message, start, end) => {
          seen.push(Buffer.from(message.subarray(start, end)));
        });
      }
    }
    expect(seen).toEqual(messages);
    expect(assembler.isEmpty).toBe(true);
  });

  it("refuses a compressed message", () => {
    const bytes = Buffer.from([1, 0, 0, 0, 0]);
    expect(() => new MessageAssembler().push(bytes, 0, 5, () => undefined)).toThrow(/compressed/);
    expect(() => messageEnd(bytes, 0, 5)).toThrow(/compressed/);
  });
});

describe("messageEnd", () => {
  it("finds the end of a whole message only", () => {
    const bytes = Buffer.from([9, 0, 0, 0, 1, 2, ...Buffer.alloc(258), 9]);
    expect(messageEnd(bytes, 1, 264)).toBe(264);
    expect(messageEnd(bytes, 1, 263)).toBe(-1);
    expect(messageEnd(bytes, 1, 5)).toBe(-1);
  });
});

describe("SendQueue", () => {
  it("keeps to the windows of stream and connection, frame by frame", () => {
    const queue = new SendQueue();
    const sent: string[] = [];
    const drain = (): void =>
      queue.drain((id, _bytes, start, end, ends) => {
        sent.push(`${id}:${end - start}${ends ? " end" : ""}`);
      });
    expect(queue.fitsAtOnce(16_384)).toBe(true);
    expect(queue.fitsAtOnce(16_385)).toBe(false);
    queue.push(1, Buffer.alloc(70_000), true);
    queue.push(3, Buffer.alloc(10), true);
    drain();
    // The connection's 65,535 bytes are spent on the first stream.
    expect(sent).toEqual(["1:16384", "1:16384", "1:16384", "1:16383"]);
    expect(queue.fitsAtOnce(1)).toBe(false);
    sent.length = 0;
    queue.grow(0, 1000);
    drain();
    // Stream 1 has no window of its own left, so stream 3 goes first.
    expect(sent).toEqual(["3:10 end"]);
    queue.grow(1, 100_000);
    queue.grow(0, 100_000);
    drain();
    expect(sent).toEqual(["3:10 end", "1:4465 end"]);
    expect(queue.waitingStreams).toBe(0);
  });

  it("moves open windows with SETTINGS", () => {
    const queue = new SendQueue();
    const sent: number[] = [];
    queue.setInitialWindow(10);
    queue.push(1, Buffer.alloc(25), true);
    const drain = (): void => queue.drain((_id, _bytes, start, end) => sent.push(end - start));
    drain();
    queue.setInitialWindow(20);
    drain();
    expect(sent).toEqual([10, 10]);
    queue.forget(1);
    queue.grow(1, 100);
    drain();
    expect(sent).toEqual([10, 10]);
  });
});
