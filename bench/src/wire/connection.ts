import { BenchError } from "../bench-error.ts";
import { type Call, type CallConnection, GrpcStatus } from "./call.ts";
import { type ConnectOptions, encodeRequest, Http2Session, withPrefix } from "./session.ts";

/** A server that retires this many connections in a row without taking a call is given up. */
const FRUITLESS_SESSIONS_MAX = 10;

/**
 * A client's connection to one endpoint. It is one HTTP/2 session, unless the server retires that
 * with a graceful GOAWAY, as proxies do after some requests. The calls that the server has taken
 * then end on the old session, and all others go to a new one (RFC 9113 section 6.8).
 */
export class ClientConnection implements CallConnection {
  readonly #options: ConnectOptions;
  /** The newest is last. The others are retired, and still have calls. */
  #sessions: Http2Session[] = [];
  /** The calls that wait for a new session, with the messages that they have sent so far. */
  readonly #waiting = new Map<Call, Buffer[]>();
  #isConnecting = false;
  #isFlushDue = false;
  #fruitlessSessions = 0;
  #closedBecause: string | undefined;

  private constructor(options: ConnectOptions) {
    this.#options = options;
  }

  /** Resolves once the server's SETTINGS are known. @throws BenchError "CONNECTION" | "PROTOCOL" */
  static async connect(options: ConnectOptions): Promise<ClientConnection> {
    const connection = new ClientConnection(options);
    connection.#sessions.push(await connection.#openSession());
    return connection;
  }

  get arrivedMs(): number {
    return this.#newest.arrivedMs;
  }

  get openStreams(): number {
    return this.#sessions.reduce((sum, { openStreams }) => sum + openStreams, this.#waiting.size);
  }

  get closedBecause(): string | undefined {
    return this.#closedBecause ?? (this.#newest.isRetired ? undefined : this.#newest.closedBecause);
  }

  isOpen(call: Call, streamId: number): boolean {
    return this.#waiting.has(call) || this.#sessions.some((one) => one.isOpen(call, streamId));
  }

  /** Starts a call; its bytes leave at the end of the turn, or with `flush`. */
  start(call: Call): void {
    if (this.#newest.isRetired) this.#move(call, [encodeRequest(call)]);
    else this.#newest.start(call);
  }

  /** Sends a further message on a call that keeps open. */
  send(call: Call, message: Buffer): void {
    this.#waiting.get(call)?.push(withPrefix(message));
    this.#sessionOf(call)?.send(call, message);
  }

  /** Ends a call from this side; `onEnd` is not called. */
  cancel(call: Call): void {
    this.#waiting.delete(call);
    this.#sessionOf(call)?.cancel(call);
  }

  /** Sends what has been written since the last time. Responses that start calls need not flush. */
  flush(): void {
    this.#newest.flush();
  }

  /**
   * Flushes once the promises that are due have run. So the calls that follow from one read leave
   * in one write, as those of a closed loop do.
   */
  flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    process.nextTick(this.#flushDue);
  }

  readonly #flushDue = (): void => {
    this.#isFlushDue = false;
    this.flush();
  };

  /** Stops reading, so that the server meets a client that stands still; or goes on. */
  setReading(isReading: boolean): void {
    for (const session of this.#sessions) session.setReading(isReading);
  }

  /** Open calls are forgotten: whoever closes knows, so `onEnd` isn't called. */
  close(): void {
    this.#closedBecause = this.closedBecause ?? "closed by the client";
    this.#waiting.clear();
    for (const session of this.#sessions) session.close();
  }

  get #newest(): Http2Session {
    return this.#sessions[this.#sessions.length - 1]!;
  }

  #sessionOf(call: Call): Http2Session | undefined {
    return this.#sessions.find((session) => session.isOpen(call, call.streamId));
  }

  #openSession(): Promise<Http2Session> {
    const move = this.#options.followsGoaway ? this.#move.bind(this) : undefined;
    return Http2Session.connect(this.#options, move);
  }

  /** Sends a call that a retired session has not served on the next one. */
  #move(call: Call, messages: Buffer[]): void {
    if (this.#closedBecause !== undefined) {
      call.onEnd(GrpcStatus.UNAVAILABLE, this.#closedBecause, this);
    } else if (this.#newest.isRetired) {
      this.#waiting.set(call, messages);
      if (!this.#isConnecting) void this.#reconnect();
    } else {
      this.#newest.resend(call, messages);
      this.flush();
    }
  }

  async #reconnect(): Promise<void> {
    this.#isConnecting = true;
    this.#fruitlessSessions = this.#newest.hasServed ? 0 : this.#fruitlessSessions + 1;
    try {
      if (this.#fruitlessSessions === FRUITLESS_SESSIONS_MAX) {
        throw new BenchError("CONNECTION", "the server says GOAWAY to every new connection");
      }
      const session = await this.#openSession();
      const draining = this.#sessions.filter(({ closedBecause }) => closedBecause === undefined);
      this.#sessions = [...draining, session];
      if (this.#closedBecause !== undefined) session.close();
    } catch (error) {
      if (!(error instanceof BenchError)) throw error;
      this.#closedBecause ??= error.message;
    }
    this.#isConnecting = false;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const [call, messages] of waiting) this.#move(call, messages);
  }
}
