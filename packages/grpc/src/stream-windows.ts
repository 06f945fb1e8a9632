import { writeWindowUpdate } from "./http2/frame-writer.js";
import type { Output } from "./http2/output.js";
import { firstWindowBytesOf } from "./limits.js";
import type { ServerContext } from "./server-context.js";
import type { Stream } from "./stream.js";
import { UploadLine } from "./uploads/upload-line.js";

/** A first window counts as used up with this much left: room for a prefix and a frame's padding. */
const SLACK_BYTES = 512;

/**
 * What a client may send on each stream of a connection. A stream begins with a small window, which
 * opens to `streamWindowBytes` when it is used up, or for a large request when that is admitted.
 *
 * A head start adds the same amount to all windows, and may be withdrawn at any time. So updates are
 * sent as if the client had none, and its bytes are accepted as if it had one.
 */
export class StreamWindows {
  readonly #output: Output;
  readonly #context: ServerContext;
  readonly #wake: () => void;
  /** A request up to this length needs no update. */
  readonly #shortBytesMax: number;
  /** Most connections never need one. */
  #line: UploadLine | undefined;

  /** @param wake there is output */
  constructor(output: Output, context: ServerContext, wake: () => void) {
    this.#output = output;
    this.#context = context;
    this.#wake = wake;
    const { limits } = context;
    const usableBytes = firstWindowBytesOf(limits) - SLACK_BYTES;
    this.#shortBytesMax = Math.min(usableBytes, limits.streamWindowBytes / 2);
  }

  /** A message of this length has begun. */
  onMessage(stream: Stream, bytes: number): void {
    if (bytes > this.#shortBytesMax && stream.head.method!.kind === "unary")
      this.#lineUp(stream, bytes);
  }

  /** Returns the stream's window to the client once half of it is used up. */
  giveBack(stream: Stream): void {
    const window = stream.receiveWindow;
    if (window === undefined) return;
    if (stream.isWindowOpen) this.#grant(stream, window.takeUpdate());
    else if (stream.upload === undefined && window.owed > this.#shortBytesMax)
      this.#onUsedUp(stream);
  }

  /** The client has sent its last byte. */
  onEnd({ upload }: Stream): void {
    if (upload !== undefined) this.#line!.onArrived(upload);
  }

  onClosed({ upload }: Stream): void {
    if (upload !== undefined) this.#line!.onClosed(upload);
  }

  /** The connection is closed. */
  close(): void {
    this.#line?.close();
  }

  /** A request that is not gRPC is gathered whole, too, but need not declare its length. */
  #onUsedUp(stream: Stream): void {
    const { contentLength, method } = stream.head;
    const { requestBodyBytesMax, streamWindowBytes } = this.#context.limits;
    if (method !== undefined) this.#open(stream);
    else if (contentLength < 0) this.#lineUp(stream, streamWindowBytes);
    else this.#lineUp(stream, Math.min(contentLength, requestBodyBytesMax));
  }

  #lineUp(stream: Stream, bytes: number): void {
    this.#line ??= new UploadLine(this.#output, this.#context, this.#wake);
    stream.upload = this.#line.begin(bytes, () => this.#open(stream));
  }

  #open(stream: Stream): void {
    if (stream.isWindowOpen) return;
    stream.isWindowOpen = true;
    const { limits } = this.#context;
    const more = limits.streamWindowBytes - firstWindowBytesOf(limits);
    const window = stream.window();
    window.adjust(more);
    this.#grant(stream, more + window.takeUpdate());
  }

  #grant(stream: Stream, bytes: number): void {
    if (bytes === 0) return;
    writeWindowUpdate(this.#output, stream.id, bytes);
    this.#wake();
  }
}
