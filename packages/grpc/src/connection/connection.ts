import type { Socket } from "node:net";
import { startLivenessTimer, type Timer } from "@kvorum/base";
import { ConnectionWindow } from "../flow-control/connection-window.ts";
import { StreamWindows } from "../flow-control/stream-windows.ts";
import { Flag, INITIAL_WINDOW_BYTES, Setting, STREAM_ID_MAX } from "../http2/frame.ts";
import { FrameParser } from "../http2/frame-parser.ts";
import {
  writeGoAway,
  writePing,
  writeResetStream,
  writeSettings,
  writeWindowUpdate,
} from "../http2/frame-writer.ts";
import { ErrorCode, Http2Error } from "../http2/http2-error.ts";
import type { Output } from "../http2/output.ts";
import type { Http2Handler } from "../http2-exchange.ts";
import { initialWindowBytesOf } from "../limits.ts";
import { SendBudget } from "../send/send-budget.ts";
import { Sender } from "../send/sender.ts";
import type { ServerContext } from "../server-context.ts";
import { ClosedStreams } from "../stream/closed-streams.ts";
import { MessageReceiver } from "../stream/message-receiver.ts";
import type { AddressUse } from "../stream/request-budget.ts";
import { RequestReceiver } from "../stream/request-receiver.ts";
import type { Stream } from "../stream/stream.ts";
import { StreamTable } from "../stream/stream-table.ts";
import type { Method, Peer } from "../types.ts";
import { FloodGuard } from "./flood-guard.ts";
import { FrameReceiver } from "./frame-receiver.ts";
import { Keepalive } from "./keepalive.ts";
import { PingAcks } from "./ping-acks.ts";
import type { Backlog, Reader, ReadFrom } from "./read-scheduler.ts";

/** Distinguishes the ack of the drain's PING from that of a keepalive PING. */
const DRAIN_PING = Buffer.from("kv-drain", "latin1");
const KEEPALIVE_PING = Buffer.from("kv-alive", "latin1");

/**
 * One HTTP/2 connection: its socket, its streams and its end.
 *
 *     serving --drain()--> draining --PING acknowledged, streams done--> lingering --> closed
 *        |                                                                  ^
 *        +------------------ fail(error): GOAWAY, streams cancelled --------+
 *
 * Lingering: the server writes its last bytes and discards the client's. Closing with unread bytes
 * would make the kernel send RST, and the client would lose the GOAWAY.
 */
export class Connection implements Reader {
  readonly context: ServerContext;
  readonly peer: Peer;
  readonly streams = new StreamTable<Stream>();
  readonly closedStreams = new ClosedStreams();
  readonly guard: FloodGuard;
  readonly sender: Sender;
  readonly isShared: boolean;
  readonly keepalive: Keepalive;
  readonly pings: PingAcks;
  readonly sendBudget: SendBudget;
  readonly #socket: Socket;
  readonly #parser: FrameParser;
  readonly #addressUse: AddressUse;
  readonly #requests: RequestReceiver;
  readonly #messages: MessageReceiver;
  readonly #streamWindows: StreamWindows;
  readonly window: ConnectionWindow;
  /** When the bytes being read arrived. */
  nowMs: number;
  lastAcceptedStreamId = STREAM_ID_MAX;
  /** The newest stream when output was last written. Later ones have had no response. */
  lastFlushedStreamId = 0;
  backlog: Backlog | undefined = undefined;
  #phase: "serving" | "draining" | "lingering" | "closed" = "serving";
  /** The drain's second GOAWAY is out; the connection ends with its last stream. */
  #refusesNew = false;
  #isScheduled = false;
  #isBlocked = false;
  /** Runs while the output waits, to slow a client down. */
  #delay: Timer | undefined;
  /** At most one of: handshake, settings acknowledgement, drain's ping, linger. */
  #timer: Timer | undefined;

  constructor(socket: Socket, context: ServerContext, onHttp2Request: Http2Handler | undefined) {
    const { clock, limits } = context;
    this.#socket = socket;
    this.context = context;
    this.nowMs = clock.nowMs();
    this.guard = new FloodGuard(limits, this.nowMs);
    this.sender = new Sender(this, context);
    this.sendBudget = new SendBudget(this);
    this.peer = {
      socket,
      address: formatAddress(socket),
      sendBuffer: this.sendBudget,
      probe: () => this.keepalive.probe(),
      state: undefined,
    };
    const wake = (): void => this.wake();
    this.window = new ConnectionWindow(this.sender.output, context, wake);
    this.#streamWindows = new StreamWindows(this);
    this.#addressUse = context.requestBudget.connect(socket.remoteAddress);
    this.#messages = new MessageReceiver(context, this.sender, {
      addressUse: this.#addressUse,
      wake,
      window: this.window,
      streamWindows: this.#streamWindows,
      onHttp2Request,
    });
    this.#requests = new RequestReceiver(this, this.#messages);
    this.#parser = new FrameParser(
      new FrameReceiver(this, this.#requests),
      limits.receiveFrameBytesMax,
    );
    this.isShared = onHttp2Request !== undefined;
    this.keepalive = new Keepalive(context.keepalive, limits, clock, {
      sendPing: () => this.#ping(KEEPALIVE_PING),
      onSilence: () => this.destroy(),
    });
    this.pings = new PingAcks({
      output: this.sender.output,
      clock,
      intervalMs: limits.measuringPingIntervalMs,
      wake,
    });
    this.#greet();
    this.#listen();
  }

  isOverloadedFor(method: Method | undefined): boolean {
    const { queuedResponseSoftBytesMax: soft, queuedResponseHardBytesMax: hard } =
      this.context.limits;
    const { queuedBytes } = this.sender;
    return queuedBytes > soft && (!method?.isRefusedLast || queuedBytes > (soft + hard) / 2);
  }

  /** Schedules `flush` for the end of this event-loop turn. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.context.schedule(this);
  }

  /** Writes what the turn has produced, unless the socket is still busy with earlier output. */
  flush(mayPump: boolean): number {
    this.#isScheduled = false;
    if (this.#isBlocked || this.#phase === "lingering" || this.#phase === "closed") return 0;
    if (this.#isDelayed()) return 0;
    const { sender } = this;
    // Resume these first, or queued responses that keep blocking the socket would starve them.
    if (mayPump && sender.queuedBytes > 0) sender.resumeWaiting();
    const bytes = mayPump ? sender.pump() : 0;
    this.sendBudget.check(bytes);
    if (sender.queuedBytes > 0) this.pings.release();
    const socket = this.#socket;
    sender.output.flushTo(socket);
    this.lastFlushedStreamId = this.#requests.lastStreamId;
    this.#isBlocked = socket.writableNeedDrain && socket.writableLength > 0;
    if (this.#isBlocked) return bytes;
    sender.resumeWaiting();
    if (sender.canProgress) this.wake();
    return bytes;
  }

  #isDelayed(): boolean {
    if (this.#delay !== undefined) return true;
    const { clock } = this.context;
    // The time of the last read is cheaper to get than the present one.
    const delayMs = this.guard.delayMs(this.nowMs) > 0 ? this.guard.delayMs(clock.nowMs()) : 0;
    if (delayMs <= 0) return false;
    this.#delay = clock.after(Math.ceil(delayMs), () => {
      this.#delay = undefined;
      this.wake();
    });
    return true;
  }

  // Called by `ReadScheduler`.

  read(chunk: Buffer, { offset, framesMax, arrivedMs, nowMs }: ReadFrom): number {
    this.nowMs = arrivedMs;
    this.keepalive.lastReadMs = nowMs;
    this.#messages.nowMs = nowMs;
    let end = chunk.length;
    try {
      end = this.#parser.push(chunk, offset, framesMax);
    } catch (error) {
      if (!(error instanceof Http2Error)) throw error;
      this.fail(error);
    }
    const { limits } = this.context;
    const outputMax = limits.outputHighBytes + limits.unreadResponseBytesMax;
    if (this.sender.output.pendingBytes > outputMax) this.onStuck();
    return end;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  // Called by streams.

  abandon(stream: Stream, errorCode: ErrorCode = ErrorCode.CANCEL): void {
    writeResetStream(this.sender.output, stream.id, errorCode);
    this.forget(stream, "reset");
    this.wake();
  }

  resumed(stream: Stream): void {
    this.#messages.onResumed(stream);
  }

  // Called by the sender.

  onSent(stream: Stream): void {
    if (!stream.remoteDone) {
      // The response is complete, so the rest of the request is not wanted (RFC 9113 8.1).
      writeResetStream(this.sender.output, stream.id, ErrorCode.NO_ERROR);
    }
    this.forget(stream, stream.remoteDone ? "end" : "reset");
  }

  onOverflow(): void {
    this.sendBudget.onOverflow();
  }

  /** The client requests far more data than it reads. */
  onStuck(): void {
    this.fail(new Http2Error(ErrorCode.ENHANCE_YOUR_CALM, "responses are not read"));
  }

  // Called by the frame receiver.

  /** Resets a stream after a client error. @throws Http2Error when that happens too often */
  resetStream(streamId: number, errorCode: ErrorCode): void {
    writeResetStream(this.sender.output, streamId, errorCode);
    this.wake();
    const stream = this.streams.get(streamId);
    if (stream === undefined) {
      this.closedStreams.add(streamId, "reset");
    } else {
      stream.cancel();
      this.forget(stream, "reset");
    }
    this.guard.onReset(this.nowMs);
  }

  /** Takes a stream out of every list. */
  forget(stream: Stream, by: "end" | "reset"): void {
    if (stream.closed) return;
    stream.closed = true;
    this.streams.delete(stream.id);
    this.closedStreams.add(stream.id, by);
    this.sender.dropQueue(stream);
    stream.promise(0);
    stream.hold(0);
    this.#messages.onClosed(stream);
    this.context.wheel.remove(stream);
    this.sendBudget.onClosed(stream);
    if (this.#refusesNew && this.streams.size === 0) this.#linger();
  }

  /** The client's first SETTINGS arrived. It must now acknowledge ours. */
  onHandshake(): void {
    if (this.#phase !== "serving") return;
    this.#setTimer(this.context.limits.settingsAckTimeoutMs, () =>
      this.fail(new Http2Error(ErrorCode.SETTINGS_TIMEOUT, "settings not acknowledged")),
    );
  }

  onSettingsAck(): void {
    if (this.#phase === "serving") this.#clearTimer();
  }

  onPingAck(data: Buffer): void {
    this.keepalive.endProbe();
    if (this.#phase === "draining" && data.equals(DRAIN_PING)) this.#refuseNew();
  }

  // Shutdown.

  /**
   * Lets open calls finish and refuses new ones (RFC 9113 6.8). Sends a warning GOAWAY and a PING.
   * The PING's ack proves that no request is in flight; the final GOAWAY then names the last
   * stream.
   */
  drain(): void {
    if (this.#phase !== "serving") return;
    this.#phase = "draining";
    this.#goAway(STREAM_ID_MAX, ErrorCode.NO_ERROR, "graceful_stop");
    this.#ping(DRAIN_PING);
    const { drainPingTimeoutMs, drainBehindResponsesMs } = this.context.limits;
    this.#setTimer(this.#mayLag ? drainBehindResponsesMs : drainPingTimeoutMs, () =>
      this.#refuseNew(),
    );
  }

  /** Ends the connection for `error`. */
  fail(error: Http2Error): void {
    if (this.#phase === "lingering" || this.#phase === "closed") return;
    this.context.onError?.(this.peer, error);
    this.#goAway(this.#requests.lastStreamId, error.errorCode, error.message);
    this.#cancelAll();
    this.#linger();
    this.#setTimer(this.context.limits.lingerMs, () => this.destroy());
  }

  /** Ends the connection at once. */
  destroy(): void {
    this.#socket.destroy();
    this.#onClosed();
  }

  #greet(): void {
    writeGreeting(this.sender.output, this.context);
    this.wake();
    this.#setTimer(this.context.limits.handshakeTimeoutMs, () => this.destroy());
  }

  #listen(): void {
    const socket = this.#socket;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#onChunk(chunk));
    socket.on("drain", () => this.#onDrain());
    socket.on("error", () => this.destroy());
    socket.on("end", () => this.destroy());
    socket.on("close", () => this.#onClosed());
    socket.resume();
  }

  #onChunk(chunk: Buffer): void {
    if (this.#phase === "lingering" || this.#phase === "closed") return;
    const nowMs = this.context.clock.nowMs();
    this.keepalive.lastReadMs = nowMs;
    this.context.readScheduler.arrived(this, chunk, nowMs);
  }

  #onDrain(): void {
    this.#isBlocked = false;
    this.wake();
  }

  #ping(data: Buffer): void {
    writePing(this.sender.output, data, Flag.NONE);
    this.wake();
  }

  #goAway(lastStreamId: number, errorCode: ErrorCode, reason: string): void {
    writeGoAway(this.sender.output, { lastStreamId, errorCode, reason });
    this.wake();
  }

  #refuseNew(): void {
    if (this.#phase !== "draining" || this.#refusesNew) return;
    this.#clearTimer();
    this.#refusesNew = true;
    this.lastAcceptedStreamId = this.#requests.lastStreamId;
    this.#goAway(this.lastAcceptedStreamId, ErrorCode.NO_ERROR, "");
    if (this.streams.size === 0) this.#linger();
  }

  #linger(): void {
    if (this.#phase === "lingering" || this.#phase === "closed") return;
    this.#phase = "lingering";
    this.#parser.stop();
    this.context.readScheduler.drop(this);
    this.pings.release();
    // The socket sends its buffered bytes before it ends, unless the linger timeout cuts them off.
    this.sender.output.flushTo(this.#socket);
    this.#socket.end();
    const { lingerMs, drainBehindResponsesMs } = this.context.limits;
    this.#setTimer(this.#mayLag ? drainBehindResponsesMs : lingerMs, () => this.destroy());
  }

  /** Whether responses may still be in transit for several seconds. */
  get #mayLag(): boolean {
    return this.#socket.bytesWritten > this.context.limits.outputChunkBytes;
  }

  #cancelAll(): void {
    for (const stream of this.streams.values()) {
      stream.cancel();
      this.forget(stream, "reset");
    }
  }

  #onClosed(): void {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.#parser.stop();
    this.context.readScheduler.drop(this);
    this.#clearTimer();
    this.#delay?.clear();
    this.keepalive.close();
    this.pings.close();
    this.#streamWindows.close();
    this.#cancelAll();
    this.sender.output.clear();
    this.context.requestBudget.disconnect(this.#addressUse);
    this.context.onClosed(this);
  }

  #setTimer(delayMs: number, onSilence: () => void): void {
    this.#clearTimer();
    this.#timer = startLivenessTimer(this.context.clock, delayMs, onSilence);
  }

  #clearTimer(): void {
    this.#timer?.clear();
    this.#timer = undefined;
  }
}

/** "host:port", an IPv6 host in brackets, as Go prints it. */
function formatAddress(socket: Socket): string {
  const { remoteAddress, remotePort } = socket;
  if (remoteAddress === undefined) return "@";
  return remoteAddress.includes(":")
    ? `[${remoteAddress}]:${remotePort}`
    : `${remoteAddress}:${remotePort}`;
}

/** Writes the server's preface: its settings and the connection window. */
function writeGreeting(
  output: Output,
  { limits, concurrentStreamsMax }: Pick<ServerContext, "limits" | "concurrentStreamsMax">,
): void {
  const settings: [number, number][] = [
    [Setting.INITIAL_WINDOW_SIZE, initialWindowBytesOf(limits)],
    [Setting.MAX_FRAME_SIZE, limits.receiveFrameBytesMax],
    [Setting.HEADER_TABLE_SIZE, limits.headerTableBytes],
    [Setting.MAX_HEADER_LIST_SIZE, limits.headerListBytesMax],
    [Setting.MAX_CONCURRENT_STREAMS, Math.min(concurrentStreamsMax, limits.openStreamsMax)],
  ];
  writeSettings(output, settings);
  const growBytes = limits.connectionWindowBytes - INITIAL_WINDOW_BYTES;
  if (growBytes > 0) writeWindowUpdate(output, 0, growBytes);
}
