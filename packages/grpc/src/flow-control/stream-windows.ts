import { Setting } from "../http2/frame.ts";
import { writeSettings, writeWindowUpdate } from "../http2/frame-writer.ts";
import type { Output } from "../http2/output.ts";
import { initialWindowBytesOf } from "../limits.ts";
import type { ServerContext } from "../server-context.ts";
import type { Stream } from "../stream/stream.ts";
import { UploadQueue } from "./uploads/upload-queue.ts";

interface WindowsHost {
  readonly context: ServerContext;
  readonly sender: { readonly output: Output };
  readonly streams: { values(): Iterable<Stream> };
  /** Schedules a flush of the output. */
  wake(): void;
}

/** An initial window counts as used up with this much left: enough for a prefix and padding. */
const SLACK_BYTES = 512;

/**
 * What a client may send on each stream of a connection. A stream begins with a small window, which
 * opens to `streamWindowBytes` when it is used up, or for a large request when that is admitted.
 *
 * The `UploadQueue` may change the first window, which moves all windows alike (RFC 9113 6.9.2). An
 * open window has enough left either way. Bytes are accepted as if the client had the widest one,
 * so it doesn't matter when the client learns of a change.
 */
export class StreamWindows {
  readonly #host: WindowsHost;
  /** A longer request is an upload. */
  readonly #shortBytesMax: number;
  /** A stream that has received more has used up its first window. */
  #usableBytes: number;
  #isCheckDue = false;
  /** Most connections never need one. */
  #uploadQueue: UploadQueue | undefined;

  constructor(host: WindowsHost) {
    this.#host = host;
    const { limits } = host.context;
    this.#shortBytesMax = Math.min(
      initialWindowBytesOf(limits) - SLACK_BYTES,
      limits.streamWindowBytes / 2,
    );
    this.#usableBytes = this.#shortBytesMax;
  }

  /** A message of this length has begun. */
  onMessage(stream: Stream, bytes: number): void {
    if (bytes > this.#shortBytesMax && stream.head.method!.kind === "unary")
      this.#enqueueUpload(stream, bytes);
  }

  /** Bytes have come, and more are wanted: returns the window to the client once half is used up. */
  giveBack(stream: Stream): void {
    const { receiveWindow: window, upload } = stream;
    if (window === undefined) return;
    if (upload !== undefined) upload.silentSteps = 0;
    if (stream.isWindowOpen) this.#grant(stream, window.takeUpdate());
    else if (upload === undefined && window.owed > this.#usableBytes) this.#onUsedUp(stream);
  }

  /** The client has sent its last byte. */
  onEnd({ upload }: Stream): void {
    if (upload !== undefined) this.#uploadQueue!.onArrived(upload);
  }

  onClosed({ upload }: Stream): void {
    if (upload !== undefined) this.#uploadQueue!.onClosed(upload);
  }

  /** The connection is closed. */
  close(): void {
    this.#uploadQueue?.close();
  }

  /** A non-gRPC request is also buffered whole, but need not declare its length. */
  #onUsedUp(stream: Stream): void {
    const { contentLength, method } = stream.head;
    const { requestBodyBytesMax, streamWindowBytes } = this.#host.context.limits;
    const bytes =
      contentLength < 0 ? streamWindowBytes : Math.min(contentLength, requestBodyBytesMax);
    if (method === undefined && bytes > this.#shortBytesMax) this.#enqueueUpload(stream, bytes);
    else this.#open(stream);
  }

  #enqueueUpload(stream: Stream, bytes: number): void {
    this.#uploadQueue ??= new UploadQueue(this.#host.context, (first) => this.#announce(first));
    stream.upload = this.#uploadQueue.begin(bytes, () => this.#open(stream));
  }

  #announce(firstBytes: number): void {
    const { sender, context } = this.#host;
    writeSettings(sender.output, [[Setting.INITIAL_WINDOW_SIZE, firstBytes]]);
    this.#host.wake();
    this.#usableBytes = Math.min(this.#shortBytesMax, firstBytes - SLACK_BYTES);
    if (this.#isCheckDue || this.#usableBytes === this.#shortBytesMax) return;
    this.#isCheckDue = true;
    // Later, since the stream that caused this is not marked as an upload yet.
    context.clock.soon(() => this.#openUsedUp());
  }

  /**
   * Opens the windows of streams, such as watches, that have already used more than the narrowed
   * window and would be stuck.
   */
  #openUsedUp(): void {
    this.#isCheckDue = false;
    for (const stream of this.#host.streams.values()) {
      if (stream.upload === undefined && !stream.remoteDone && !stream.paused)
        this.giveBack(stream);
    }
  }

  #open(stream: Stream): void {
    if (stream.isWindowOpen) return;
    stream.isWindowOpen = true;
    const { limits } = this.#host.context;
    const more = limits.streamWindowBytes - initialWindowBytesOf(limits);
    const window = stream.window();
    window.adjust(more);
    this.#grant(stream, more + window.takeUpdate());
  }

  #grant(stream: Stream, bytes: number): void {
    if (bytes === 0) return;
    writeWindowUpdate(this.#host.sender.output, stream.id, bytes);
    this.#host.wake();
  }
}
