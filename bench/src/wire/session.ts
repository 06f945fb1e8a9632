import type { Socket } from "node:net";
import type { Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { FieldList } from "@kvorum/grpc/http2";
import {
  ChunkPool,
  CLIENT_PREFACE,
  ErrorCode,
  Flag,
  FRAME_HEADER_BYTES,
  FrameType,
  HpackDecoder,
  Http2Error,
  INITIAL_WINDOW_BYTES,
  Output,
  Setting,
  writeFrameHeader,
  writePing,
  writeResetStream,
  writeSettings,
  writeSettingsAck,
  writeWindowUpdate,
} from "@kvorum/grpc/http2";
import { BenchError } from "../bench-error.ts";
import { type Call, GrpcStatus } from "./call.ts";
import { DataReceiver } from "./data-receiver.ts";
import { FrameReader } from "./frame-reader.ts";
import { MESSAGE_PREFIX_BYTES } from "./message-assembler.ts";
import { RequestHeads } from "./request-heads.ts";
import { SendQueue } from "./send-queue.ts";
import { CHECKS, SILENCE_MS_MAX, SilenceWatch } from "./silence-watch.ts";
import { StreamRing } from "./stream-ring.ts";
import { addressOf, openTransport, type TlsOptions } from "./transport.ts";

export interface ConnectOptions {
  /** "host:port", or the absolute path of a Unix socket. */
  readonly endpoint: string;
  readonly tls?: TlsOptions | undefined;
  /** Every call carries this token of a user who has logged in. */
  readonly token?: string | undefined;
  /** Milliseconds, never going back; stamps the arrival of bytes. */
  readonly nowMs: () => number;
  /** What the server may send ahead on one stream, and on all of them. */
  readonly windowBytes?: number;
  /**
   * Connect anew after a graceful GOAWAY, which is otherwise a failure. It costs a copy of each
   * request, so it is set only for servers that somebody else runs.
   */
  readonly followsGoaway?: boolean | undefined;
  /** How long the server may owe the handshake or a response. Default: `SILENCE_MS_MAX`. */
  readonly silenceMsMax?: number | undefined;
}

/** Takes over a call that the server has not processed, with its messages and their prefixes. */
type MoveCall = (call: Call, messages: Buffer[]) => void;

/** So large that a window update is rare; a workload with slow readers takes its own. */
const WINDOW_BYTES = 2 ** 30;

/** All connections share this pool, so that ten thousand need no buffers of their own. */
const CHUNKS = new ChunkPool(64 * 1024);
/** The table size that this client announces by saying nothing, RFC 9113 section 6.5.2. */
const HEADER_TABLE_BYTES = 4096;
const HEADER_LIST_BYTES_MAX = 1024 * 1024;
const PREFACE = Buffer.from(CLIENT_PREFACE, "latin1");
/** The last stream id of a GOAWAY that only warns of another one, RFC 9113 section 6.8. */
const STREAM_ID_MAX = 2 ** 31 - 1;
/** Several round trips, even to another continent. */
const PING_WITHIN_MS = 1000;

/**
 * A gRPC client over one HTTP/2 connection, made to cost a small part of what a server costs: one
 * read serves many responses, which start their next requests, which leave in one write. It is
 * strict where a measurement depends on it (statuses, message lengths, flow control) and knows no
 * more of HTTP/2 than gRPC servers use.
 */
export class Http2Session {
  /** When the bytes at hand arrived. */
  arrivedMs: number;
  /** True after a graceful GOAWAY. The session then takes no call, and ends with its last one. */
  isRetired = false;
  /** Whether a GOAWAY has said that the server took a call. */
  hasServed = false;
  readonly #move: MoveCall | undefined;
  /** With `#move`: the messages of each stream, until its response begins. */
  readonly #unconfirmed = new Map<number, Buffer[]>();
  readonly #nowMs: () => number;
  readonly #windowBytes: number;
  readonly #streams = new StreamRing();
  readonly #data = new DataReceiver(this);
  readonly #output = new Output(CHUNKS);
  readonly #queue = new SendQueue();
  readonly #headers = new HpackDecoder({
    tableBytesMax: HEADER_TABLE_BYTES,
    listBytesMax: HEADER_LIST_BYTES_MAX,
  });
  readonly #frames = new FrameReader(this.#onFrame.bind(this));
  readonly #silence: SilenceWatch;
  #silenceTimer: Timer | undefined;
  #probeTimer: Timer | undefined;
  #heads: RequestHeads | undefined;
  #socket: Socket | undefined;
  #nextStreamId = 1;
  #receivedBytes = 0;
  #isInTurn = false;
  #closedBecause: string | undefined;
  #onSettings: (() => void) | undefined;
  #headersStreamId = 0;
  #headersFlags = 0;
  #headerParts: Buffer[] = [];
  readonly #isSecure: boolean;
  readonly #authority: string;
  readonly #token: string | undefined;

  private constructor(options: ConnectOptions, move: MoveCall | undefined) {
    this.#move = move;
    this.#nowMs = options.nowMs;
    this.#windowBytes = options.windowBytes ?? WINDOW_BYTES;
    this.#isSecure = options.tls !== undefined;
    this.#authority = "path" in addressOf(options.endpoint) ? "localhost" : options.endpoint;
    this.#silence = new SilenceWatch(options.silenceMsMax ?? SILENCE_MS_MAX);
    this.#token = options.token;
    this.arrivedMs = options.nowMs();
  }

  /**
   * Resolves once the server's SETTINGS are known.
   * @param move without it, every GOAWAY ends all calls
   * @throws BenchError "CONNECTION" | "PROTOCOL"
   */
  static async connect(options: ConnectOptions, move?: MoveCall): Promise<Http2Session> {
    const connection = new Http2Session(options, move);
    const { endpoint, tls, silenceMsMax = SILENCE_MS_MAX } = options;
    const settings = Promise.withResolvers<void>();
    connection.#onSettings = settings.resolve;
    connection.#socket = openTransport({
      endpoint,
      tls,
      onOpen: () => connection.#greet(),
      onBytes: (bytes, length) => connection.#onBytes(bytes, length),
      onClosed: (reason) => connection.#onClosed(reason),
    });
    let checks = 0;
    connection.#silenceTimer = nodeClock.every(silenceMsMax / CHECKS, () => {
      if (connection.#heads !== undefined) connection.#checkSilence();
      else if (++checks === CHECKS) connection.#fail(`no handshake for ${silenceMsMax / 1000} s`);
    });
    await settings.promise;
    if (connection.#closedBecause !== undefined && !connection.isRetired) {
      connection.close();
      const reason = connection.#closedBecause;
      throw new BenchError("CONNECTION", `${endpoint} can't be reached: ${reason}`);
    }
    return connection;
  }

  get openStreams(): number {
    return this.#streams.open;
  }

  /** Whether `call` is still the one on the stream that it had. */
  isOpen(call: Call, streamId: number): boolean {
    return this.#streams.get(streamId) === call;
  }

  /** Why the connection is gone; undefined while it lives. */
  get closedBecause(): string | undefined {
    return this.#closedBecause;
  }

  /** Starts a call; its bytes leave at the end of the turn, or with `flush`. */
  start(call: Call): void {
    if (this.isRetired) this.#move!(call, [encodeRequest(call)]);
    else if (!this.#queue.fitsAtOnce(call.requestBytesMax + MESSAGE_PREFIX_BYTES)) {
      this.resend(call, [encodeRequest(call)]);
    } else if (this.#open(call)) this.#writeNow(call);
  }

  /** Starts a call whose messages are encoded already, so that it draws no new key. */
  resend(call: Call, messages: Buffer[]): void {
    if (!this.#open(call)) return;
    if (this.#move) this.#unconfirmed.set(call.streamId, messages);
    for (const bytes of messages) this.#queue.push(call.streamId, bytes, !call.keepsOpen);
    this.#drain();
  }

  /** Sends a further message on a call that keeps open. */
  send(call: Call, message: Buffer): void {
    const bytes = withPrefix(message);
    this.#unconfirmed.get(call.streamId)?.push(bytes);
    this.#queue.push(call.streamId, bytes, false);
    this.#drain();
    if (!this.#isInTurn) this.flush();
  }

  /** Ends a call from this side; `onEnd` is not called. */
  cancel(call: Call): void {
    if (this.#streams.get(call.streamId) !== call) return;
    this.#forget(call.streamId);
    writeResetStream(this.#output, call.streamId, ErrorCode.CANCEL);
    if (!this.#isInTurn) this.flush();
  }

  /** Sends what has been written since the last time. Responses that start calls need not flush. */
  flush(): void {
    if (this.#socket !== undefined) this.#output.flushTo(this.#socket);
  }

  /** Stops reading, so that the server meets a client that stands still; or goes on. */
  setReading(isReading: boolean): void {
    if (isReading) this.#socket?.resume();
    else this.#socket?.pause();
  }

  /**
   * Ends the connection. Open calls are forgotten: whoever closes knows, so `onEnd` isn't called.
   */
  close(): void {
    this.#closedBecause ??= "closed by the client";
    this.#release();
    this.#socket?.destroy();
  }

  /** Stops the timers, and takes the calls that were open. */
  #release(): Call[] {
    this.#silenceTimer?.clear();
    this.#probeTimer?.clear();
    this.#unconfirmed.clear();
    return this.#streams.takeAll();
  }

  #checkSilence(): void {
    const fault = this.#silence.check(this.#streams.oldestWaiting());
    if (fault !== undefined) this.#fail(fault);
  }

  #fail(reason: string): void {
    this.#socket?.destroy();
    this.#onClosed(reason);
  }

  #greet(): void {
    this.#output.appendCopy(PREFACE, 0, PREFACE.length);
    writeSettings(this.#output, [
      [Setting.ENABLE_PUSH, 0],
      [Setting.INITIAL_WINDOW_SIZE, this.#windowBytes],
    ]);
    const more = this.#windowBytes - INITIAL_WINDOW_BYTES;
    if (more > 0) writeWindowUpdate(this.#output, 0, more);
    this.flush();
  }

  /** Gives a call its stream and writes its headers; false if it has ended instead. */
  #open(call: Call): boolean {
    if (this.#closedBecause !== undefined) {
      call.onEnd(GrpcStatus.UNAVAILABLE, this.#closedBecause, this);
      return false;
    }
    call.streamId = this.#nextStreamId;
    this.#nextStreamId += 2;
    this.#streams.add(call);
    const block = this.#heads!.block(call.path);
    writeFrameHeader(
      this.#output,
      block.length,
      FrameType.HEADERS,
      Flag.END_HEADERS,
      call.streamId,
    );
    this.#output.appendCopy(block, 0, block.length);
    return true;
  }

  #writeNow(call: Call): void {
    const output = this.#output;
    output.reserve(FRAME_HEADER_BYTES + MESSAGE_PREFIX_BYTES + call.requestBytesMax);
    const { bytes } = output;
    const prefix = output.offset + FRAME_HEADER_BYTES;
    const start = prefix + MESSAGE_PREFIX_BYTES;
    const end = call.write(bytes, start);
    const flags = call.keepsOpen ? Flag.NONE : Flag.END_STREAM;
    writeFrameHeader(output, end - prefix, FrameType.DATA, flags, call.streamId);
    putMessagePrefix(bytes, prefix, end - start);
    output.offset = end;
    if (this.#move)
      this.#unconfirmed.set(call.streamId, [Buffer.from(bytes.subarray(prefix, end))]);
    this.#queue.spend(end - prefix);
    if (call.keepsOpen) this.#queue.keepOpen(call.streamId, end - prefix);
  }

  #drain(): void {
    this.#queue.drain((streamId, bytes, start, end, endsStream) => {
      const flags = endsStream ? Flag.END_STREAM : Flag.NONE;
      writeFrameHeader(this.#output, end - start, FrameType.DATA, flags, streamId);
      this.#output.appendCopy(bytes, start, end);
    });
  }

  #onBytes(bytes: Buffer, length: number): void {
    this.arrivedMs = this.#nowMs();
    this.#isInTurn = true;
    try {
      this.#frames.push(bytes, length);
    } catch (error) {
      const isProtocol = error instanceof BenchError && error.code === "PROTOCOL";
      if (!isProtocol && !(error instanceof Http2Error)) throw error;
      this.#fail(error.message);
    }
    this.#isInTurn = false;
    this.flush();
    if (this.isRetired && this.#streams.open === 0) this.close();
  }

  #onFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): void {
    if (type === FrameType.DATA) this.#onData(bytes, start, end, flags, streamId);
    else if (type === FrameType.HEADERS) this.#onHeaders(bytes, start, end, flags, streamId);
    else if (type === FrameType.CONTINUATION) {
      this.#onContinuation(bytes, start, end, flags, streamId);
    } else this.#onRare(bytes.subarray(start, end), type, flags, streamId);
  }

  #onData(bytes: Buffer, from: number, to: number, flags: number, streamId: number): void {
    this.#account(to - from);
    const call = this.#streams.get(streamId);
    if (call === undefined) return;
    this.#silence.onData(streamId);
    this.#accountStream(streamId, to - from);
    const start = flags & Flag.PADDED ? from + 1 : from;
    const end = flags & Flag.PADDED ? to - bytes[from]! : to;
    if (end > start) this.#data.push(call, bytes, start, end);
    if (flags & Flag.END_STREAM) this.#end(streamId, GrpcStatus.INTERNAL, "no trailers came");
  }

  /** Gives the server the connection's window back when half is used up. */
  #account(bytes: number): void {
    this.#receivedBytes += bytes;
    if (this.#receivedBytes <= this.#windowBytes / 2) return;
    writeWindowUpdate(this.#output, 0, this.#receivedBytes);
    this.#receivedBytes = 0;
  }

  /** The same for the window of an open stream. */
  #accountStream(streamId: number, bytes: number): void {
    const owed = this.#streams.receive(streamId, bytes);
    if (owed <= this.#windowBytes / 2) return;
    writeWindowUpdate(this.#output, streamId, owed);
    this.#streams.settle(streamId);
  }

  #onHeaders(bytes: Buffer, from: number, to: number, flags: number, streamId: number): void {
    let start = from;
    let end = to;
    if (flags & Flag.PADDED) end -= bytes[start++]!;
    if (flags & Flag.PRIORITY) start += 5;
    if (flags & Flag.END_HEADERS) {
      this.#onBlock(bytes, start, end, flags, streamId);
      return;
    }
    this.#headersStreamId = streamId;
    this.#headersFlags = flags;
    this.#headerParts = [Buffer.from(bytes.subarray(start, end))];
  }

  #onContinuation(bytes: Buffer, from: number, to: number, flags: number, streamId: number): void {
    if (streamId !== this.#headersStreamId) {
      throw new BenchError("PROTOCOL", "CONTINUATION without its HEADERS");
    }
    this.#headerParts.push(Buffer.from(bytes.subarray(from, to)));
    if ((flags & Flag.END_HEADERS) === 0) return;
    const block = Buffer.concat(this.#headerParts);
    this.#headersStreamId = 0;
    this.#onBlock(block, 0, block.length, this.#headersFlags, streamId);
  }

  #onBlock(bytes: Buffer, start: number, end: number, flags: number, streamId: number): void {
    const fields = this.#headers.decode(bytes, start, end);
    if (this.#move) this.#unconfirmed.delete(streamId);
    if ((flags & Flag.END_STREAM) === 0) return;
    const { status, message } = readResponseStatus(fields ?? []);
    this.#end(streamId, status, message);
  }

  #onRare(payload: Buffer, type: number, flags: number, streamId: number): void {
    if (type === FrameType.SETTINGS) {
      if ((flags & Flag.ACK) === 0) this.#onServerSettings(payload);
    } else if (type === FrameType.PING) {
      if ((flags & Flag.ACK) === 0) writePing(this.#output, payload, Flag.ACK);
    } else if (type === FrameType.WINDOW_UPDATE) {
      this.#queue.grow(streamId, payload.readUInt32BE(0) & 0x7fffffff);
      this.#drain();
    } else if (type === FrameType.RST_STREAM) {
      const code = payload.readUInt32BE(0);
      this.#end(streamId, GrpcStatus.INTERNAL, `the stream was reset (HTTP/2 error ${code})`);
    } else if (type === FrameType.GOAWAY) {
      const [code, reason] = [payload.readUInt32BE(4), payload.toString("utf8", 8)];
      if (code === ErrorCode.NO_ERROR && this.#move) this.#retire(payload.readUInt32BE(0));
      else this.#onClosed(`the server said GOAWAY ${code} ${reason}`);
    }
  }

  /** A server may retire a session twice, first with the highest id and then with the true one. */
  #retire(lastStreamId: number): void {
    this.isRetired = true;
    this.hasServed = lastStreamId > 0;
    this.#probeTimer?.clear();
    this.#probeTimer = undefined;
    if (lastStreamId === STREAM_ID_MAX) this.#probe();
    this.#moveCallsAfter(lastStreamId);
  }

  /**
   * The second GOAWAY may never come. A proxy on nghttp2 drops the calls that crossed the first one,
   * and once it has no call left it stops reading, but keeps the connection open. A server that
   * still works on a call acknowledges pings. So the calls are sent again only if a ping is ignored.
   */
  #probe(): void {
    if (this.#unconfirmed.size === 0) return;
    const { arrivedMs } = this;
    writePing(this.#output, Buffer.alloc(8), Flag.NONE);
    this.flush();
    const judge = (): void => {
      if (this.#probeTimer !== timer) return;
      if (this.arrivedMs > arrivedMs) this.#probe();
      else this.#moveCallsAfter(0);
      if (this.#streams.open === 0) this.close();
    };
    // If the bench itself has stalled, the acknowledgement is read before the judgement.
    const timer = nodeClock.after(PING_WITHIN_MS, () => nodeClock.soon(judge));
    this.#probeTimer = timer;
  }

  #moveCallsAfter(lastStreamId: number): void {
    for (const [streamId, messages] of this.#unconfirmed) {
      if (streamId <= lastStreamId) continue;
      const call = this.#streams.get(streamId)!;
      this.#forget(streamId);
      this.#move!(call, messages);
    }
  }

  #onServerSettings(payload: Buffer): void {
    let tableBytes = 4096;
    for (let at = 0; at + 6 <= payload.length; at += 6) {
      const id = payload.readUInt16BE(at);
      const value = payload.readUInt32BE(at + 2);
      if (id === Setting.INITIAL_WINDOW_SIZE) this.#queue.setInitialWindow(value);
      else if (id === Setting.MAX_FRAME_SIZE) this.#queue.frameBytesMax = value;
      else if (id === Setting.HEADER_TABLE_SIZE) tableBytes = value;
    }
    const [authority, token] = [this.#authority, this.#token];
    this.#heads ??= new RequestHeads({ authority, token, isSecure: this.#isSecure, tableBytes });
    writeSettingsAck(this.#output);
    this.#drain();
    this.#onSettings?.();
  }

  #end(streamId: number, status: number, message: string): void {
    const call = this.#streams.get(streamId);
    if (call === undefined) return;
    this.#forget(streamId);
    call.onEnd(status, message, this);
  }

  #forget(streamId: number): void {
    this.#streams.remove(streamId);
    this.#data.forget(streamId);
    this.#queue.forget(streamId);
    if (this.#move) this.#unconfirmed.delete(streamId);
  }

  #onClosed(reason: string): void {
    if (this.#closedBecause !== undefined) return;
    this.#closedBecause = reason;
    this.#onSettings?.();
    for (const call of this.#release()) call.onEnd(GrpcStatus.UNAVAILABLE, reason, this);
  }
}

function putMessagePrefix(bytes: Buffer, at: number, length: number): void {
  bytes[at] = 0;
  bytes[at + 1] = length >>> 24;
  bytes[at + 2] = length >>> 16;
  bytes[at + 3] = length >>> 8;
  bytes[at + 4] = length;
}

/** A call's first message, with its prefix. */
export function encodeRequest(call: Call): Buffer {
  const bytes = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + call.requestBytesMax);
  const end = call.write(bytes, MESSAGE_PREFIX_BYTES);
  putMessagePrefix(bytes, 0, end - MESSAGE_PREFIX_BYTES);
  return bytes.subarray(0, end);
}

export function withPrefix(message: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + message.length);
  putMessagePrefix(bytes, 0, message.length);
  message.copy(bytes, MESSAGE_PREFIX_BYTES);
  return bytes;
}

interface ResponseStatus {
  readonly status: number;
  readonly message: string;
}

const OK: ResponseStatus = { status: GrpcStatus.OK, message: "" };

/** How a call has ended, from the last header block of its response. */
function readResponseStatus(fields: FieldList): ResponseStatus {
  const status = fieldValue(fields, "grpc-status");
  if (status === "0") return OK;
  if (status !== undefined && /^\d+$/.test(status)) {
    return {
      status: Number(status),
      message: percentDecode(fieldValue(fields, "grpc-message") ?? ""),
    };
  }
  const httpStatus = fieldValue(fields, ":status") ?? "unknown";
  return { status: GrpcStatus.UNKNOWN, message: `no grpc-status came (HTTP ${httpStatus})` };
}

function fieldValue(fields: FieldList, name: string): string | undefined {
  for (let i = 0; i < fields.length; i += 2) if (fields[i] === name) return fields[i + 1];
  return undefined;
}

/** The text of a grpc-message: UTF-8 whose other bytes are written as %XX. */
function percentDecode(text: string): string {
  const bytes = text.replace(/%([0-9a-fA-F]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return Buffer.from(bytes, "latin1").toString("utf8");
}
