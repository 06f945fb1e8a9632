import {
  type ChannelCredentials,
  connectivityState,
  type Client as GrpcClient,
  status,
} from "@grpc/grpc-js";
import type { Clock, Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ClientError, closedError } from "../client-error.js";
import type { ClientOptions } from "../client-options.js";
import { limits } from "../limits.js";
import type { Call } from "./call.js";
import { credentials } from "./credentials.js";
import { deferCancel } from "./defer-cancel.js";
import { isDialing, stateOf, watchLosses } from "./dialing.js";
import { type Endpoint, mayMove, parseEndpoint } from "./endpoint.js";
import { closeChannel, openChannel } from "./open-channel.js";

const { IDLE, READY } = connectivityState;

/** A "call" has one response and may have a deadline; a "stream" has many responses. */
export type Use = "call" | "stream";

interface Connection {
  readonly endpoint: Endpoint;
  channel: GrpcClient | undefined;
  /** Cached: building them from the system's CA bundle takes 100 ms or more. */
  credentials?: ChannelCredentials;
  /** The ping interval of its next channel. */
  keepaliveMs: number;
  /** It was once slow to connect, so calls don't wait for its next connection either. */
  wasSlow: boolean;
  /** Set when it leaves a request unanswered; cleared when it answers again. */
  silence: { pauseMs: number; untilMs: number; hasAnsweredProbe?: boolean } | undefined;
  /** The latest probe, kept because closing the channel does not cancel it. */
  probe?: { cancel(): void };
  /** Runs from the first use without a connection until the endpoint answers. */
  dialTimer: Timer | undefined;
  /** How long a dial may take. Doubled at each replacement: grpc-js can't cancel a TCP connect. */
  dialMs: number;
}

/**
 * One lazily opened gRPC channel per endpoint, picked round-robin.
 *
 * A frozen or partitioned member does not refuse; it is only silent. While there are other
 * endpoints, one is skipped if it is slow to connect or has left a request unanswered. Single calls
 * then retry it with backoff, each after a successful `probe`.
 */
export class Connections {
  readonly #options: ClientOptions;
  readonly #clock: Clock;
  readonly #connections: Connection[];
  /** The connection and ping interval of each channel, including replaced channels. */
  readonly #opened = new WeakMap<GrpcClient, { connection: Connection; keepaliveMs: number }>();
  #next = 0;
  #isClosed = false;

  /** @throws ClientError "OPTIONS" without an endpoint */
  constructor(options: ClientOptions) {
    if (options.endpoints.length === 0) {
      throw new ClientError("OPTIONS", "etcdclient: no available endpoints");
    }
    this.#options = options;
    this.#clock = options.clock ?? nodeClock;
    this.#connections = options.endpoints.map((text) => {
      return {
        endpoint: parseEndpoint(text),
        channel: undefined,
        keepaliveMs: Math.max(options.keepaliveTimeMs ?? 0, limits.keepaliveTimeMs),
        wasSlow: false,
        silence: undefined,
        dialTimer: undefined,
        dialMs: limits.connectTimeoutMs,
      };
    });
  }

  get count(): number {
    return this.#connections.length;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether a request for `endpoint`, undefined for any, can go to several. */
  hasChoice(endpoint: string | undefined): boolean {
    return endpoint === undefined && this.count > 1;
  }

  /**
   * The channel of `endpoint`, or of the next endpoint in round-robin order.
   * @param use a stream never tests a silent endpoint, since it has no deadline to end the test
   * @param isBusy says which channels have the request already; they are the last choice
   * @throws ClientError
   */
  pick(endpoint: string | undefined, use: Use = "call", isBusy?: Call["isBusy"]): GrpcClient {
    if (this.#isClosed) throw closedError();
    const connection =
      endpoint === undefined ? this.#pickRoundRobin(use, isBusy) : this.#named(endpoint);
    if (connection.channel === undefined) this.#renew(connection);
    this.#boundDial(connection);
    return connection.channel!;
  }

  /** Continues the round-robin at the endpoint after this channel's. */
  continueAfter(channel: GrpcClient): void {
    const at = this.#connections.indexOf(this.#opened.get(channel)!.connection);
    this.#next = (at + 1) % this.#connections.length;
  }

  /** Records that the channel's endpoint did not connect in time. */
  wasSlow(channel: GrpcClient): void {
    for (const one of this.#connections) if (one.channel === channel) one.wasSlow = true;
  }

  /** Records that the channel's endpoint did not answer in time. */
  wasSilent(channel: GrpcClient): void {
    const connection = this.#connections.find((one) => one.channel === channel);
    if (connection === undefined) return;
    const { silentPauseMs: pauseMs } = limits;
    connection.silence ??= { pauseMs, untilMs: this.#clock.nowMs() + pauseMs };
  }

  hasAnswered(channel: GrpcClient): void {
    const connection = this.#connections.find((one) => one.channel === channel);
    if (connection === undefined) return;
    connection.silence = undefined;
    clearDialTimer(connection);
  }

  /**
   * Doubles the ping interval. grpc-js does so too, but forgets it when the channel is replaced.
   */
  hasPingedTooOften(channel: GrpcClient): void {
    const { connection, keepaliveMs } = this.#opened.get(channel)!;
    if (this.#isClosed || connection.keepaliveMs > keepaliveMs) return;
    connection.keepaliveMs *= 2;
    if (mayMove(connection.endpoint)) this.#renew(connection);
  }

  /** Called when an endpoint is unavailable: the silent ones may now be the better choice. */
  forgetSilences(): void {
    for (const one of this.#connections) one.silence = undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections) {
      clearDialTimer(connection);
      connection.probe?.cancel();
      if (connection.channel !== undefined) closeChannel(connection.channel);
    }
  }

  /**
   * Replaces a channel that does not connect in time. grpc-js has no deadline for a dial, and
   * shares it with all channels of the process.
   */
  #boundDial(connection: Connection): void {
    const isReady = stateOf(connection.channel!) === READY;
    if (isReady) connection.dialMs = limits.connectTimeoutMs;
    if (isReady || connection.dialTimer !== undefined) return;
    // Unlike `after`, `every` does not keep the process alive.
    connection.dialTimer = this.#clock.every(connection.dialMs, () => {
      clearDialTimer(connection);
      const state = stateOf(connection.channel!);
      if (state === READY) connection.dialMs = limits.connectTimeoutMs;
      if (state === READY || state === IDLE) return;
      connection.dialMs = Math.min(2 * connection.dialMs, limits.connectTimeoutMsMax);
      this.#renew(connection, { isApart: true });
    });
  }

  /** Gives it a new channel, which dials at its first use. */
  #renew(connection: Connection, { isApart = false } = {}): void {
    clearDialTimer(connection);
    if (connection.channel !== undefined) closeChannel(connection.channel);
    const { endpoint, keepaliveMs } = connection;
    connection.credentials ??= credentials(endpoint, this.#options.tls, this.#options);
    const settings = { credentials: connection.credentials, keepaliveMs, isApart };
    const channel = openChannel(endpoint, this.#options, settings);
    connection.channel = channel;
    this.#opened.set(channel, { connection, keepaliveMs });
    if (mayMove(endpoint)) this.#followName(connection, channel);
  }

  /**
   * Replaces the channel after a lost connection, so that DNS is resolved again. grpc-js keeps
   * dialing the addresses that it first resolved, which may now be silent or belong to another
   * cluster.
   */
  #followName(connection: Connection, channel: GrpcClient): void {
    const isCurrent = () => !this.#isClosed && connection.channel === channel;
    let timer: Timer | undefined;
    const afterFailure = (): void => {
      timer?.clear();
      timer = undefined;
      if (!isCurrent() || stateOf(channel) === READY) return;
      // No call should wait for the lookup while another endpoint works.
      connection.wasSlow = true;
      // A dial shared with other channels would not report an earlier failure.
      this.#renew(connection, { isApart: true });
    };
    watchLosses(channel, (kind) => {
      if (kind === "failed") timer ??= this.#clock.every(limits.redialWaitMsMax, afterFailure);
      else if (isCurrent()) this.#renew(connection);
    });
  }

  /**
   * Picks round-robin. If no endpoint is healthy, a stream waits for a new connection, and a call
   * takes an established one.
   */
  #pickRoundRobin(use: Use, isBusy: Call["isBusy"]): Connection {
    const isCall = use === "call";
    const isSlow = (one: Connection): boolean => {
      if (!one.wasSlow || !isDialing(one.channel!)) return false;
      this.#boundDial(one);
      return true;
    };
    const next = (fits: (one: Connection) => boolean) =>
      this.#nextThat((one) => !(one.channel && isBusy?.(one.channel)) && fits(one));
    return (
      next((one) => (one.silence ? isCall && this.#takeTry(one) : !isSlow(one))) ??
      next((one) => (isCall ? !isDialing(one.channel!) : !one.silence)) ??
      next(() => true) ??
      this.#advance()
    );
  }

  #nextThat(fits: (connection: Connection) => boolean): Connection | undefined {
    for (let left = this.#connections.length; left > 0; left--) {
      const connection = this.#advance();
      if (fits(connection)) return connection;
    }
    return undefined;
  }

  /** Whether a silent endpoint gets this call. After a pause it is probed, and the pause doubles. */
  #takeTry(connection: Connection): boolean {
    const { channel, silence } = connection;
    const nowMs = this.#clock.nowMs();
    if (silence === undefined || (!silence.hasAnsweredProbe && nowMs < silence.untilMs))
      return false;
    if (channel?.getChannel().getConnectivityState(true) !== READY) return false;
    if (silence.hasAnsweredProbe) {
      silence.hasAnsweredProbe = false;
      silence.untilMs = nowMs + silence.pauseMs;
      return true;
    }
    silence.pauseMs = Math.min(2 * silence.pauseMs, limits.silentPauseMsMax);
    silence.untilMs = nowMs + silence.pauseMs;
    connection.probe = probe(channel, () => {
      silence.hasAnsweredProbe = true;
    });
    return false;
  }

  #advance(): Connection {
    const connection = this.#connections[this.#next]!;
    this.#next = (this.#next + 1) % this.#connections.length;
    return connection;
  }

  #named(endpoint: string): Connection {
    const known = this.#connections.find((connection) => connection.endpoint.text === endpoint);
    if (known) return known;
    throw new ClientError("OPTIONS", `${endpoint} is not an endpoint of this client`);
  }
}

function clearDialTimer(connection: Connection): void {
  connection.dialTimer?.clear();
  connection.dialTimer = undefined;
}

/** Members answer it without a token or a leader. An empty request asks about the whole server. */
const HEALTH_CHECK = "/grpc.health.v1.Health/Check";
const EMPTY = Buffer.alloc(0);

/**
 * Checks that a member is alive, so that no user call has to find out by waiting at a frozen one.
 * @param onAlive also called for a refusal: a proxy may not know the method
 */
function probe(channel: GrpcClient, onAlive: () => void): { cancel(): void } {
  const asIs = (bytes: Buffer) => bytes;
  const deadline = nodeClock.wallMs() + limits.probeTimeoutMs;
  const call = channel.makeUnaryRequest(HEALTH_CHECK, asIs, asIs, EMPTY, { deadline }, (error) => {
    if (error?.code !== status.DEADLINE_EXCEEDED) onAlive();
  });
  deferCancel(call);
  return call;
}
