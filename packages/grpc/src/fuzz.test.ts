import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { createPrng, type Prng, SimulatedClock } from "@kvorum/base";
import { FUZZ_TIMEOUT_MS, fuzz, type Mutator, testSeed } from "@kvorum/base/testing";
import { expect, it } from "vitest";
import { GrpcServer } from "./grpc-server.ts";
import { CLIENT_PREFACE, Flag, FRAME_HEADER_BYTES, FrameType } from "./http2/frame.ts";
import { HpackDecoder } from "./http2/hpack/decoder.ts";
import {
  encodeFields,
  encodeIndexingField,
  encodeInteger,
  type Field,
} from "./http2/hpack/encoder.ts";
import { STATIC_TABLE_END } from "./http2/hpack/static-table.ts";
import type { Http2Handler } from "./http2-exchange.ts";
import type { TransportLimits } from "./limits.ts";
import { echoMethods, startHarness } from "./testing/harness.ts";
import {
  dataFrame,
  frame,
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
  settingsFrame,
  uint32,
  unaryRequest,
  windowUpdate,
} from "./testing/raw-client.ts";

const PATHS = ["Unary", "Copy", "Fail", "Hang", "Bidi", "Download", "Nothing"];

/** A frame that may well be valid, so that the fuzzer gets beyond the first check. */
function likelyFrame(prng: Prng): Buffer {
  const streamId = prng.below(12);
  const flags = prng.below(2) === 0 ? [0, 1, 4, 5, 8, 0x20][prng.below(6)]! : prng.below(256);
  const noise = Buffer.from(Array.from({ length: prng.below(40) }, () => prng.below(256)));
  switch (prng.below(10)) {
    case 0:
    case 1:
      return headersFrame(streamId, requestFields(`/test.Echo/${PATHS[prng.below(7)]}`), flags);
    case 2:
      return dataFrame(streamId, grpcMessage(noise, prng.below(3)), flags);
    case 3:
      return dataFrame(streamId, noise, flags);
    case 4:
      return windowUpdate(streamId, prng.below(2) === 0 ? prng.below(1000) : prng.below(2 ** 31));
    case 5:
      return settingsFrame([prng.below(8), prng.below(2) === 0 ? 65_535 : prng.below(2 ** 32)]);
    case 6:
      return frame(FrameType.RST_STREAM, 0, streamId, uint32(prng.below(20)));
    case 7:
      return frame(FrameType.PING, flags, prng.below(5) === 0 ? streamId : 0, Buffer.alloc(8));
    case 8:
      return unaryRequest(2 * prng.below(50) + 1, "/test.Echo/Unary", noise);
    default:
      return frame(prng.below(14), flags, streamId, noise);
  }
}

function damaged(bytes: Buffer, prng: Prng): Buffer {
  const copy = Buffer.from(bytes);
  for (let i = prng.below(3); i > 0 && copy.length > 0; i--) {
    copy[prng.below(copy.length)] = prng.below(256);
  }
  return prng.below(8) === 0 ? copy.subarray(0, prng.below(copy.length + 1)) : copy;
}

it("survives what a hostile client sends, and serves the others meanwhile", async () => {
  const seed = testSeed();
  const prng = createPrng(seed);
  const harness = await startHarness({ limits: { lingerMs: 50 } });
  const witness = await RawClient.handshake(harness.port);
  let ended = 0;
  for (let round = 0; round < 400; round++) {
    const hostile = await RawClient.open(harness.port);
    const parts: Buffer[] = [Buffer.from(CLIENT_PREFACE), settingsFrame()];
    for (let i = prng.below(40); i >= 0; i--) {
      const bytes = likelyFrame(prng);
      parts.push(prng.below(4) === 0 ? damaged(bytes, prng) : bytes);
    }
    const all = Buffer.concat(parts);
    const cut = prng.below(all.length);
    hostile.send(all.subarray(0, cut));
    if (prng.below(2) === 0) await new Promise((resolve) => setImmediate(resolve));
    hostile.send(all.subarray(cut));
    const streamId = 2 * round + 1;
    witness.send(unaryRequest(streamId, "/test.Echo/Unary", Buffer.from(`${round}`)));
    expect((await witness.trailers(streamId)).get("grpc-status")).toBe("0");
    if (hostile.isClosed || hostile.frames.some((f) => f.type === FrameType.GOAWAY)) ended++;
    hostile.close();
  }
  // Otherwise the fuzzer would be testing nothing.
  expect(ended).toBeGreaterThan(50);
  witness.close();
  while (harness.server.stat().connections > 0) await new Promise((r) => setTimeout(r, 5));
  await harness.close();
});

it("serves or ends a mutated session, and keeps nothing of it", {
  timeout: FUZZ_TIMEOUT_MS,
}, async () => {
  const outcomes = await fuzz({ name: "HTTP/2", inputs: 700, run: runSession });
  for (const outcome of ["grpc-status zero", "header block: no entry", "stays open", "plain"]) {
    expect(outcomes).toContain(outcome);
  }
});

/** Short inputs reach the code for large messages, full queues and floods with these. */
const LOW_LIMITS: Partial<TransportLimits> = {
  streamWindowBytes: 2_048,
  largeMessageBytes: 512,
  uploadsBytesMax: 8_192,
  lightChunkBytes: 16,
  headerListBytesMax: 600,
  headerCacheEntries: 2,
  continuationFramesMax: 3,
  openStreamsMax: 4,
  heldReceiveBytesMax: 20_000,
  queuedResponseSoftBytesMax: 4_096,
  resetBurst: 4,
  idleFrameBurst: 20,
  copyResponseBytesMax: 16,
  streamHighBytes: 256,
  requestBodyBytesMax: 1_000,
};

function runSession(mutator: Mutator, count: (outcome: string) => void): void {
  const clock = new SimulatedClock();
  const methods = echoMethods();
  // Its request says how much it sends.
  methods.delete("/test.Echo/Download");
  const server = new GrpcServer({
    methods,
    clock,
    maxReceiveMessageBytes: mutator.pick([2_000, 100_000]),
    limits: Object.fromEntries(Object.entries(LOW_LIMITS).filter(() => mutator.oneIn(4))),
    onError: (_, error) => count(`GOAWAY ${error.message}`),
  });
  const socket = new MemorySocket();
  const onPlain: Http2Handler = (exchange) => {
    count("plain HTTP request");
    exchange.begin(200, [["fields", String([...exchange.headers.entries()].length)]]);
    exchange.write(Buffer.from(exchange.body));
    exchange.end();
  };
  server.handle(socket as unknown as Socket, undefined, mutator.oneIn(4) ? undefined : onPlain);
  for (const chunk of mutator.chunks(new Session(mutator).bytes())) {
    if (socket.destroyed) break;
    socket.emit("data", chunk);
    if (mutator.oneIn(3)) clock.advance(mutator.oneIn(30) ? mutator.below(12_000) : 0);
    if (mutator.oneIn(20)) socket.setStalled(mutator.oneIn(2));
    if (mutator.oneIn(2_000)) void server.drain();
  }
  socket.setStalled(false);
  clock.advance(100);
  if (!socket.hasEnded && !socket.destroyed) count("stays open");
  readResponses(Buffer.concat(socket.written), count);
  socket.emit("close");
  clock.advance(60_000);
  expect({ ...server.usedBytes(), connections: server.stat().connections }).toEqual({
    requests: 0,
    responses: 0,
    uploads: 0,
    socketBacklog: 0,
    connections: 0,
  });
  server.close();
}

/** Throws unless the server has sent whole frames, and header blocks that can be decoded. */
function readResponses(bytes: Buffer, count: (outcome: string) => void): void {
  const decoder = new HpackDecoder({ tableBytesMax: 4096, listBytesMax: 1 << 24 });
  let block: Buffer[] = [];
  for (let at = 0, end = 0; at < bytes.length; at = end) {
    end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3);
    const type = bytes[at + 3]!;
    if (end > bytes.length || type > FrameType.CONTINUATION) throw new Error(`no frame at ${at}`);
    if (type === FrameType.RST_STREAM) count("stream reset");
    if (type !== FrameType.HEADERS && type !== FrameType.CONTINUATION) continue;
    block.push(bytes.subarray(at + FRAME_HEADER_BYTES, end));
    if ((bytes[at + 4]! & Flag.END_HEADERS) === 0) continue;
    const whole = Buffer.concat(block);
    block = [];
    const fields = decoder.decode(whole, 0, whole.length) ?? [];
    const status = fields.indexOf("grpc-status");
    if (status >= 0) count(`grpc-status ${fields[status + 1] === "0" ? "zero" : "of a failure"}`);
  }
}

/** What a connection uses of its socket. While it is stalled, its writes don't complete. */
class MemorySocket extends EventEmitter {
  readonly written: Buffer[] = [];
  readonly #callbacks: (() => void)[] = [];
  #isStalled = false;
  bytesWritten = 0;
  writableLength = 0;
  destroyed = false;
  hasEnded = false;

  get writableNeedDrain(): boolean {
    return this.writableLength > 0;
  }

  write(bytes: Uint8Array, callback?: () => void): void {
    this.written.push(Buffer.from(bytes));
    this.bytesWritten += bytes.length;
    if (this.#isStalled) this.writableLength += bytes.length;
    if (callback !== undefined) this.#callbacks.push(callback);
  }

  setStalled(isStalled: boolean): void {
    this.#isStalled = isStalled;
    if (isStalled) return;
    this.writableLength = 0;
    for (const callback of this.#callbacks.splice(0)) callback();
    this.emit("drain");
  }

  end(): void {
    this.hasEnded = true;
  }

  destroy(): void {
    this.destroyed = true;
  }

  setNoDelay(): void {}
  pause(): void {}
  resume(): void {}
  cork(): void {}
  uncork(): void {}
}

const METHODS = ["Unary", "Copy", "Splice", "Fail", "Hang", "Metadata", "Bidi", "Bidi", "Nothing"];

const EXTRA_FIELDS: readonly Field[] = [
  ["grpc-timeout", "50m"],
  ["grpc-timeout", "99999999H"],
  ["grpc-encoding", "gzip"],
  ["grpc-encoding", "gzip"],
  ["content-length", "5"],
  ["content-type", "application/json"],
  ["token-bin", "AAEC"],
  ["cookie", "a=b"],
  ["host", "other"],
  ["connection", "close"],
  [":method", "GET"],
  [":protocol", "websocket"],
];

/** The bytes of a client that keeps to the protocol, except for one step in `#rarity`. */
class Session {
  readonly #mutator: Mutator;
  readonly #rarity: number;
  readonly #frames: Buffer[] = [settingsFrame(), frame(FrameType.SETTINGS, Flag.ACK, 0)];
  /** The DATA frames that each open stream has yet to send. */
  readonly #bodies = new Map<number, Buffer[]>();
  /** The dynamic table, newest first. Sessions are too short for most evictions. */
  readonly #table: string[] = [];
  #lastId = -1;

  constructor(mutator: Mutator) {
    this.#mutator = mutator;
    this.#rarity = mutator.pick([10, 40, 200]);
  }

  get #errs(): boolean {
    return this.#mutator.oneIn(this.#rarity);
  }

  bytes(): Buffer {
    const mutator = this.#mutator;
    for (let steps = 1 + mutator.below(40); steps > 0; steps--) {
      if (this.#errs) this.#frames.push(likelyFrame(mutator));
      else if (mutator.oneIn(5)) this.#control();
      else if (this.#bodies.size === 0 || mutator.oneIn(4)) this.#open();
      else this.#sendData();
    }
    const frames = this.#frames.map((each) => (this.#errs ? this.#mutated(each) : each));
    const preface = Buffer.from(CLIENT_PREFACE);
    return Buffer.concat([mutator.oneIn(200) ? mutator.bytes(preface) : preface, ...frames]);
  }

  #mutated(valid: Buffer): Buffer {
    const mutator = this.#mutator;
    if (mutator.oneIn(8)) return mutator.repeated(valid);
    if (valid.length < FRAME_HEADER_BYTES) return mutator.bytes(valid);
    if (mutator.oneIn(2)) {
      const payload = mutator.bytes(valid.subarray(FRAME_HEADER_BYTES));
      return frame(valid[3]!, valid[4]!, valid.readUInt32BE(5), payload);
    }
    const copy = Buffer.from(valid);
    // The length, the type, the flags, the stream, and the length of the padding.
    const [at, bytes] = mutator.pick([
      [0, 3],
      [3, 1],
      [4, 1],
      [5, 4],
      [9, 1],
    ] as const);
    mutator.overwrite(copy, { at, bytes, isBigEndian: true });
    return copy;
  }

  #open(): void {
    const mutator = this.#mutator;
    this.#lastId += 2;
    const fields = requestFields(`/test.Echo/${mutator.pick(METHODS)}`);
    if (mutator.oneIn(8)) fields.splice(4, 1);
    if (mutator.oneIn(2)) fields.push(...mutator.some(3, () => mutator.pick(EXTRA_FIELDS)));
    const isGzip = fields.some(([, value]) => value === "gzip");
    this.#sendHeaders(this.#lastId, fields, mutator.oneIn(12) ? Flag.END_STREAM : 0);
    const messages = Array.from({ length: mutator.oneIn(4) ? mutator.below(4) : 1 }, () => {
      const plain = mutator.oneIn(6) ? mutator.repeated(mutator.noise(9)) : mutator.noise(40);
      const message = isGzip ? grpcMessage(gzipSync(plain), 1) : grpcMessage(plain);
      if (this.#errs) mutator.overwrite(message, { at: 1, bytes: 4, isBigEndian: true });
      return this.#errs ? mutator.bytes(message) : message;
    });
    const body = Buffer.concat(messages).subarray(0, 70_000);
    const parts: Buffer[] = [];
    for (let at = 0; at < body.length; at += parts.at(-1)!.length) {
      parts.push(body.subarray(at, at + (mutator.oneIn(3) ? 1 + mutator.below(20) : 16_000)));
    }
    this.#bodies.set(this.#lastId, parts);
  }

  #sendHeaders(streamId: number, fields: readonly Field[], endStream: number): void {
    const mutator = this.#mutator;
    const resize = this.#errs ? [encodeInteger(0x20, 5, mutator.below(5_000))] : [];
    let block = Buffer.concat([...resize, ...fields.map((field) => this.#encoded(field))]);
    let type: number = FrameType.HEADERS;
    let flags = endStream;
    if (mutator.oneIn(8)) {
      block = Buffer.concat([uint32(mutator.below(9)), Buffer.of(16), block]);
      flags |= Flag.PRIORITY;
    }
    while (block.length > 16_000 || mutator.oneIn(6)) {
      const cut = Math.min(16_000, Math.min(5, block.length) + mutator.below(block.length));
      this.#push({ type, flags, streamId }, block.subarray(0, cut));
      [block, type, flags] = [block.subarray(cut), FrameType.CONTINUATION, 0];
    }
    this.#push({ type, flags: flags | Flag.END_HEADERS, streamId }, block);
  }

  #encoded(valid: Field): Buffer {
    const mutator = this.#mutator;
    const changed = (text: string) => mutator.bytes(Buffer.from(text)).toString("latin1", 0, 9_000);
    const [name, value] = valid;
    let field = valid;
    if (this.#errs) {
      if (mutator.oneIn(3)) return mutator.bytes(this.#encoded(valid));
      if (mutator.oneIn(4)) return encodeInteger(0x80, 7, Number(mutator.integer(62n) % 2n ** 32n));
      field = mutator.oneIn(3) ? [changed(name), value] : [name, changed(value)];
    }
    const known = this.#table.indexOf(field.join());
    if (known >= 0) return encodeInteger(0x80, 7, STATIC_TABLE_END + known);
    if (mutator.oneIn(2)) return encodeFields([field]);
    this.#table.unshift(field.join());
    return encodeIndexingField(field);
  }

  #sendData(): void {
    const mutator = this.#mutator;
    const [streamId, parts] = mutator.pick([...this.#bodies]);
    const part = parts.shift() ?? Buffer.alloc(0);
    const isLast = parts.length === 0;
    const hasTrailers = isLast && mutator.oneIn(12);
    const flags = isLast && !hasTrailers ? Flag.END_STREAM : 0;
    this.#push({ type: FrameType.DATA, flags, streamId }, part);
    if (hasTrailers) this.#sendHeaders(streamId, [["trailer", "x"]], Flag.END_STREAM);
    if (isLast) this.#bodies.delete(streamId);
  }

  #control(): void {
    const mutator = this.#mutator;
    const streamId = this.#lastId < 0 ? 0 : 1 + 2 * mutator.below((this.#lastId + 1) / 2);
    const number = this.#errs ? Number(mutator.integer() % 2n ** 32n) : 1 + mutator.below(70_000);
    const frames = [
      windowUpdate(mutator.oneIn(2) ? 0 : streamId, number),
      settingsFrame([mutator.pick([1, 3, 4, 6, 99]), number]),
      settingsFrame([4, mutator.below(40)]),
      settingsFrame([mutator.pick([1, 5]), Math.max(16_384, number)]),
      frame(FrameType.PING, mutator.below(2), 0, Buffer.alloc(8)),
      frame(FrameType.PRIORITY, 0, streamId || 1, Buffer.alloc(5)),
      frame(FrameType.RST_STREAM, 0, streamId, uint32(8)),
      frame(mutator.oneIn(8) ? FrameType.GOAWAY : 99, 0, 0, Buffer.alloc(8)),
    ];
    this.#frames.push(mutator.pick(frames));
  }

  /** Adds a frame, with padding now and then. */
  #push(head: Record<"type" | "flags" | "streamId", number>, payload: Buffer): void {
    const { type, flags, streamId } = head;
    if (type === FrameType.CONTINUATION || !this.#mutator.oneIn(6)) {
      this.#frames.push(frame(type, flags, streamId, payload));
      return;
    }
    const padding = Buffer.alloc(this.#mutator.below(256));
    const padded = Buffer.concat([Buffer.of(padding.length), payload, padding]);
    this.#frames.push(frame(type, flags | Flag.PADDED, streamId, padded));
  }
}
