import type { IncomingHttpHeaders } from "node:http2";
import type { Timer } from "@kvorum/base";
import { asClientError, ClientError } from "../client-error.ts";
import { limits } from "../limits.ts";
import type { GrpcCall } from "../transport/grpc-call.ts";
import type { Method } from "../transport/method.ts";
import type { Transport } from "../transport/transport.ts";
import { OutageReport } from "./outage-report.ts";
import { isTransientRefusal } from "./retries.ts";

export interface ReconnectingStreamUser<Response> {
  /** The longest wait before the next stream. */
  readonly reopenWaitMsMax: number;
  /** The request metadata to add to the stream that is about to open. */
  metadata?(): Readonly<Record<string, string>>;
  /** Takes a stream's response metadata, which comes before its first response. */
  receivedMetadata?(metadata: IncomingHttpHeaders): void;
  /** A new stream is open: the user must send all its requests again. */
  opened(): void;
  received(response: Response): void;
  /**
   * The stream broke. `isFinal` means that a new one would fail for the same reason. Return true to
   * reopen it, or false if it is no longer needed.
   */
  broken(error: ClientError, isFinal: boolean): boolean;
}

/**
 * A long-lived bidirectional stream. When it breaks, it reopens at the next endpoint: at once until
 * each endpoint has had one try, and then with exponential backoff. It is open only while in use, so
 * that an idle client does not keep its process alive.
 */
export class ReconnectingStream<Request, Response> {
  readonly #transport: Transport;
  readonly #method: Method<Request, Response>;
  readonly #user: ReconnectingStreamUser<Response>;
  readonly #outage: OutageReport;
  #stream: GrpcCall<Request, Response> | undefined;
  /** The stream that broke last; the next one goes to another endpoint. */
  #failed: object | undefined;
  /** The stream whose connection is being checked. */
  #checked: object | undefined;
  #isOpening = false;
  #reopenTimer: Timer | undefined;
  #failures = 0;
  /**
   * Streams that were opened without a wait since the last steady one. A response alone must not
   * reset it, or a server that responds and then ends each stream would cause a busy loop.
   */
  #immediateTries = 0;
  /** When the open stream first responded. */
  #servedSinceMs: number | undefined;

  constructor(
    transport: Transport,
    method: Method<Request, Response>,
    user: ReconnectingStreamUser<Response>,
  ) {
    this.#transport = transport;
    this.#method = method;
    this.#user = user;
    this.#outage = new OutageReport(method.path, transport);
  }

  get isOpen(): boolean {
    return this.#stream !== undefined;
  }

  /** Opens the stream unless it is open, being opened, or waiting to be opened again. */
  async open(): Promise<void> {
    const isStarted = this.isOpen || this.#isOpening || this.#reopenTimer !== undefined;
    if (isStarted || this.#transport.isClosed) return;
    this.#isOpening = true;
    try {
      const options = { addedMetadata: this.#user.metadata?.() };
      this.#adopt(await this.#transport.bidiStream(this.#method, options, this.#failed));
      this.#isOpening = false;
    } catch (error) {
      this.#isOpening = false;
      this.#broken(asClientError(error));
    }
  }

  /** Drops the request if the stream is not open; resend it in `opened`. */
  write(request: Request): void {
    this.#stream?.write(request);
  }

  /**
   * Replaces a silent stream with one at another endpoint. If there is no other, it does so only if
   * the connection is dead, since a slow server would have to begin again.
   */
  leaveSilent(): void {
    const stream = this.#stream;
    if (stream === undefined || stream === this.#checked) return;
    if (this.#transport.hasSeveralEndpoints) {
      this.#transport.wasSilent(stream);
      this.#replace();
      return;
    }
    this.#checked = stream;
    this.#transport.checkConnection(stream, (isDropped) => {
      this.#checked = undefined;
      if (isDropped && stream === this.#stream) this.#replace();
    });
  }

  #replace(): void {
    this.#drop();
    void this.open();
  }

  /** Ends the stream, or the wait for the next one. */
  end(): void {
    this.#outage.end();
    this.#drop();
    this.#immediateTries = 0;
  }

  #drop(): void {
    const servedMs = this.#transport.clock.nowMs() - (this.#servedSinceMs ?? Infinity);
    if (servedMs >= limits.steadyStreamMs) this.#immediateTries = 0;
    this.#servedSinceMs = undefined;
    this.#reopenTimer?.clear();
    this.#reopenTimer = undefined;
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.cancel();
  }

  #adopt(stream: GrpcCall<Request, Response>): void {
    this.#failed = undefined;
    this.#stream = stream;
    stream.onMetadata = (metadata) => this.#user.receivedMetadata?.(metadata);
    stream.onMessage = (response) => {
      this.#failures = 0;
      this.#servedSinceMs ??= this.#transport.clock.nowMs();
      this.#outage.end();
      this.#user.received(response);
    };
    stream.onEnd = (error) => {
      if (stream !== this.#stream) return;
      this.#broken(error ?? new ClientError("UNAVAILABLE", "the server has ended the stream"));
    };
    this.#user.opened();
  }

  #broken(error: ClientError): void {
    this.#failed = this.#stream ?? this.#failed;
    this.#drop();
    const isTransient =
      error.code === "UNAVAILABLE" ||
      error.code === "INTERNAL" ||
      // This comes from the login, since a stream has no deadline.
      error.code === "DEADLINE_EXCEEDED" ||
      isTransientRefusal(error) ||
      this.#transport.isForAnother(error);
    const isFinal = !isTransient && !this.#transport.forgetTokenOf(error);
    if (!this.#user.broken(error, isFinal) || this.#transport.isClosed) {
      this.#outage.end();
      return;
    }
    this.#outage.failed(error);
    if (this.#immediateTries < this.#transport.endpointCount) {
      this.#immediateTries++;
      void this.open();
      return;
    }
    const waitMs = Math.min(limits.reopenWaitMs * 2 ** this.#failures, this.#user.reopenWaitMsMax);
    this.#failures = Math.min(this.#failures + 1, 16);
    this.#reopenTimer = this.#transport.clock.after(waitMs, () => {
      this.#reopenTimer = undefined;
      void this.open();
    });
  }
}
