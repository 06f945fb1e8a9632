// Step 1 of the write path: bytes of a connection become frames, and these a message.

import type { ConnectionWindow } from "../flow-control/connection-window.ts";
import { Flag, FrameType } from "../http2/frame.ts";
import type { FrameSink } from "../http2/frame-parser.ts";
import { writeSettingsAck } from "../http2/frame-writer.ts";
import { ErrorCode, Http2Error, protocolError } from "../http2/http2-error.ts";
import type { Sender } from "../send/sender.ts";
import type { RequestHost, RequestReceiver } from "../stream/request-receiver.ts";
import type { Stream } from "../stream/stream.ts";
import { readSettings } from "./client-settings.ts";
import type { Keepalive } from "./keepalive.ts";
import type { PingAcks } from "./ping-acks.ts";

/** What the frame receiver needs from its connection, beyond opening requests. */
export interface FrameHost extends RequestHost {
  readonly sender: Sender;
  /** The connection also carries requests that are not gRPC. */
  readonly isShared: boolean;
  readonly keepalive: Keepalive;
  readonly pings: PingAcks;
  readonly window: ConnectionWindow;
  readonly lastFlushedStreamId: number;
  wake(): void;
  forget(stream: Stream, by: "end" | "reset"): void;
  onHandshake(): void;
  onSettingsAck(): void;
  onPingAck(data: Buffer): void;
}

/**
 * Validates each frame against RFC 9113 section 6 and applies it. A connection error is thrown as
 * Http2Error; a stream error resets that stream.
 */
export class FrameReceiver implements FrameSink {
  readonly #host: FrameHost;
  readonly #requests: RequestReceiver;
  #hasSettings = false;

  constructor(host: FrameHost, requests: RequestReceiver) {
    this.#host = host;
    this.#requests = requests;
  }

  onFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): void {
    const open = this.#requests.openBlockStreamId;
    if (open !== 0 && (type !== FrameType.CONTINUATION || streamId !== open)) {
      throw protocolError("a header block was interrupted");
    }
    if (!this.#hasSettings) this.#onFirst(type, flags);
    switch (type) {
      case FrameType.DATA:
        if (streamId === 0) throw protocolError("DATA on stream 0");
        this.#host.window.receive(end - start);
        this.#requests.onData(flags, streamId, bytes, start, end);
        return;
      case FrameType.HEADERS:
        this.#requests.onHeaders(flags, streamId, bytes, start, end);
        return;
      case FrameType.CONTINUATION:
        if (open === 0) throw protocolError("CONTINUATION without HEADERS");
        this.#requests.onContinuation(flags, bytes, start, end);
        return;
      case FrameType.WINDOW_UPDATE:
        requireLength(end - start, 4, "WINDOW_UPDATE");
        this.#onWindowUpdate(streamId, bytes.readUInt32BE(start) & 0x7fff_ffff);
        return;
      case FrameType.RST_STREAM:
        requireLength(end - start, 4, "RST_STREAM");
        this.#onReset(streamId);
        return;
      default:
        this.#onOther(type, flags, streamId, bytes.subarray(start, end));
    }
  }

  #onFirst(type: number, flags: number): void {
    if (type !== FrameType.SETTINGS || flags & Flag.ACK) {
      throw protocolError("the first frame is not SETTINGS");
    }
    this.#hasSettings = true;
    this.#host.onHandshake();
  }

  #onOther(type: number, flags: number, streamId: number, payload: Buffer): void {
    switch (type) {
      case FrameType.SETTINGS:
        if (streamId !== 0) throw protocolError("SETTINGS on a stream");
        this.#onSettings(flags, payload);
        return;
      case FrameType.PING:
        if (streamId !== 0) throw protocolError("PING on a stream");
        requireLength(payload.length, 8, "PING");
        this.#onPing(flags, payload);
        return;
      case FrameType.GOAWAY:
        if (streamId !== 0) throw protocolError("GOAWAY on a stream");
        if (payload.length < 8) requireLength(payload.length, 8, "GOAWAY");
        // Ignored, as in grpc-go: it limits only the streams that a server opens. Node's client sends
        // it ahead of requests that it has already begun, and closes the socket by itself.
        return;
      case FrameType.PUSH_PROMISE:
        throw protocolError("PUSH_PROMISE from a client");
      case FrameType.PRIORITY:
        if (streamId === 0) throw protocolError("PRIORITY on stream 0");
        requireLength(payload.length, 5, "PRIORITY");
        this.#host.guard.onIdleFrame(this.#host.nowMs);
        return;
      default:
        // Unknown types are extensions and are ignored, RFC 9113 4.1.
        this.#host.guard.onIdleFrame(this.#host.nowMs);
    }
  }

  #onSettings(flags: number, payload: Buffer): void {
    const host = this.#host;
    if (flags & Flag.ACK) {
      requireLength(payload.length, 0, "SETTINGS acknowledgement");
      host.guard.onIdleFrame(host.nowMs);
      host.window.onSettingsAck(host.nowMs);
      host.onSettingsAck();
      return;
    }
    host.guard.onSettings(host.nowMs);
    const settings = readSettings(payload);
    const { sender } = host;
    if (settings.frameBytesMax !== undefined) sender.frameBytesMax = settings.frameBytesMax;
    if (settings.headerTableBytesMin !== undefined) {
      sender.headers.limitTable(settings.headerTableBytesMin);
    }
    if (settings.initialWindow !== undefined) {
      sender.setInitialWindow(settings.initialWindow, host.streams.values());
    }
    writeSettingsAck(sender.output);
    host.wake();
  }

  #onPing(flags: number, data: Buffer): void {
    const host = this.#host;
    if (flags & Flag.ACK) {
      host.guard.onIdleFrame(host.nowMs);
      host.onPingAck(data);
      return;
    }
    const { sender } = host;
    const hasSent = sender.hasSentSincePing;
    sender.hasSentSincePing = false;
    host.pings.acknowledge(data, host.nowMs);
    if (sender.queuedBytes > 0) host.wake();
    // etcd serves such a connection by Go's HTTP server, which has no policy for pings.
    if (host.isShared && !hasSent) host.guard.onIdleFrame(host.nowMs);
    else host.keepalive.onPing(host.nowMs, { hasSent, hasStreams: host.streams.size > 0 });
  }

  #onWindowUpdate(streamId: number, increment: number): void {
    const host = this.#host;
    if (streamId === 0) {
      if (increment === 0) throw protocolError("WINDOW_UPDATE of 0");
      host.sender.growConnectionWindow(increment);
      this.#countIfTiny(host.sender.connectionWindow);
      return;
    }
    const stream = host.streams.get(streamId);
    if (stream === undefined) {
      this.#requireNotIdle(streamId, "WINDOW_UPDATE");
    } else if (increment === 0) {
      host.resetStream(streamId, ErrorCode.PROTOCOL_ERROR);
    } else if (!host.sender.growStreamWindow(stream, increment)) {
      host.resetStream(streamId, ErrorCode.FLOW_CONTROL_ERROR);
    } else {
      this.#countIfTiny(stream.sendWindow);
    }
  }

  /**
   * Judges the resulting window, not the increment: gRPC's C core adds 5 bytes to a large window
   * with each call.
   */
  #countIfTiny(windowBytes: number): void {
    const host = this.#host;
    if (windowBytes < host.context.limits.tinyWindowBytes) host.guard.onIdleFrame(host.nowMs);
  }

  #onReset(streamId: number): void {
    const host = this.#host;
    const stream = host.streams.get(streamId);
    if (stream === undefined) {
      // Usually the call's deadline passed here a moment earlier. gRPC's C core may also reset a
      // stream whose HEADERS it never sent: RFC 9113 makes that a connection error, grpc-go does
      // not. Netty sends another reset for each frame that crossed its first reset. None of these
      // starts work, so none counts against the reset limit.
      if ((streamId & 1) === 0) this.#requireNotIdle(streamId, "RST_STREAM");
      return;
    }
    // A client that has had a response may close the stream at once, as after opening a watch.
    const hasResponded = stream.headSent && streamId <= host.lastFlushedStreamId;
    stream.cancel();
    host.forget(stream, "reset");
    // Only rapid resets count: under overload, tens of thousands of deadlines pass together.
    const isRapid = ((host.nowMs - stream.openedMs) | 0) < host.context.limits.rapidResetMs;
    if (isRapid && !hasResponded) host.guard.onReset(host.nowMs);
  }

  #requireNotIdle(streamId: number, name: string): void {
    if (streamId === 0 || (streamId & 1) === 0 || streamId > this.#requests.lastStreamId) {
      throw protocolError(`${name} on idle stream ${streamId}`);
    }
  }
}

function requireLength(length: number, expected: number, name: string): void {
  if (length === expected) return;
  throw new Http2Error(ErrorCode.FRAME_SIZE_ERROR, `${name} of ${length} bytes`);
}
