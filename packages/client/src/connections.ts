import {
  type ChannelCredentials,
  connectivityState,
  type Client as GrpcClient,
} from "@grpc/grpc-js";
import type { Clock, Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { Call } from "./call.js";
import { ClientError, closedError } from "./client-error.js";
import type { ClientOptions } from "./client-options.js";
import { credentials } from "./credentials.js";
import { isDialing, stateOf, watchLosses } from "./dialing.js";
import { type Endpoint, mayMove, parseEndpoint } from "./endpoint.js";
import { limits } from "./limits.js";
import { closeChannel, openChannel } from "./open-channel.js";
import { probe } from "./probe.js";

const { IDLE, READY } = connectivityState;

/** A call has one answer, and may have a deadline for it. */
export type Use = "call" | "stream";

interface Connection {
  readonly endpoint: Endpoint;
  channel: GrpcClient | undefined;
  /** Made once: with a system's bundle of authorities that takes a tenth of a second or more. */
  credentials?: ChannelCredentials;
  /** The ping interval of its next channel. */
  keepaliveMs: number;
  /** It has once been slow to connect, so nobody waits for its next connection either. */
  wasSlow: boolean;
  /** Since it left a request unanswered; undefined once it has answered again. */
  silence: { pauseMs: number; untilMs: number; hasAnsweredProbe?: boolean } | undefined;
  /** The latest probe, kept because closing the channel does not cancel it. */
  probe?: { cancel(): void };
  /** Runs from when it was wanted without a connection until it has answered. */
  dialTimer: Timer | undefined;
  /** How long a dial may take. Doubled at each replacement: grpc-js leaves the silent socket open. */
  dialMs: number;
}

/**
 * One lazily opened gRPC channel an endpoint, handed out in turn. A member that is frozen or cut off
 * refuses nothing, it is only silent. As long as there are others, an endpoint is left out while it is
 * slow to connect, and after it has left a request unanswered: then single calls try it, with pauses,
 * each after a `probe` has been answered.
 */
export class Connections {
  readonly #options: ClientOptions;
  readonly #clock: Clock;
  readonly #connections: Connection[];
  /** For whom each channel was opened, and how; replaced ones, too. */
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
   * The channel of `endpoint`, or of the next endpoint in turn.
   * @param use a stream is no try of a silent endpoint, since it has no deadline to end that
   * @param isBusy says which channels have the request already; they are the last choice
   * @throws ClientError
   */
  pick(endpoint: string | undefined, use: Use = "call", isBusy?: Call["isBusy"]): GrpcClient {
    if (this.#isClosed) throw closedError();
    const connection = endpoint === undefined ? this.#inTurn(use, isBusy) : this.#named(endpoint);
    if (connection.channel === undefined) this.#renew(connection);
    this.#boundDial(connection);
    return connection.channel!;
  }

  /** The next turn is that of the endpoint behind this channel's. */
  goOnBehind(channel: GrpcClient): void {
    const at = this.#connections.indexOf(this.#opened.get(channel)!.connection);
    this.#next = (at + 1) % this.#connections.length;
  }

  /** Its endpoint has not connected in time. */
  wasSlow(channel: GrpcClient): void {
    for (const one of this.#connections) if (one.channel === channel) one.wasSlow = true;
  }

  /** Its endpoint has not answered in time. */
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

  /** Its server wants fewer pings. grpc-js halves their rate, but only for as long as a channel lasts. */
  hasPingedTooOften(channel: GrpcClient): void {
    const { connection, keepaliveMs } = this.#opened.get(channel)!;
    if (this.#isClosed || connection.keepaliveMs > keepaliveMs) return;
    connection.keepaliveMs *= 2;
    if (mayMove(connection.endpoint)) this.#renew(connection);
  }

  /** An endpoint is unavailable, so those that were only silent may be the better ones. */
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
   * Replaces a channel that does not connect. grpc-js waits for ever for one that was accepted and stays
   * silent, as by a proxy without a server, and shares it with all channels of the process.
   */
  #boundDial(connection: Connection): void {
    const isReady = stateOf(connection.channel!) === READY;
    if (isReady) connection.dialMs = limits.connectTimeoutMs;
    if (isReady || connection.dialTimer !== undefined) return;
    // Unlike `after` it keeps no process alive.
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
    connection.credentials ??= credentials(endpoint, this.#options.tls, this.#options.onWarning);
    const settings = { credentials: connection.credentials, keepaliveMs, isApart };
    const channel = openChannel(endpoint, this.#options, settings);
    connection.channel = channel;
    this.#opened.set(channel, { connection, keepaliveMs });
    if (mayMove(endpoint)) this.#followName(connection, channel);
  }

  /**
   * grpc-js goes on dialing the addresses that it has once looked up, although they may be silent by
   * now, or belong to another cluster. Only a new channel looks the name up before it dials.
   */
  #followName(connection: Connection, channel: GrpcClient): void {
    const isCurrent = () => !this.#isClosed && connection.channel === channel;
    let timer: Timer | undefined;
    const afterFailure = (): void => {
      timer?.clear();
      timer = undefined;
      if (!isCurrent() || stateOf(channel) === READY) return;
      // No call shall wait for the lookup while another endpoint serves.
      connection.wasSlow = true;
      // A dial shared with other channels would not report an earlier failure.
      this.#renew(connection, { isApart: true });
    };
    watchLosses(channel, (kind) => {
      if (kind === "failed") timer ??= this.#clock.every(limits.redialWaitMsMax, afterFailure);
      else if (isCurrent()) this.#renew(connection);
    });
  }

  /** With only bad choices a stream waits for a new connection, and a call takes one that stands. */
  #inTurn(use: Use, isBusy: Call["isBusy"]): Connection {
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
