import type { Clock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ClientError, closedError } from "../client-error.ts";
import type { ClientOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import { ownedFields } from "../owned.ts";
import type { Call } from "./call.ts";
import { type Channel, InProcessChannel } from "./channel.ts";
import { type Endpoint, parseEndpoint } from "./endpoint.ts";
import { Http2Channel } from "./http2-channel.ts";
import type { Method } from "./method.ts";

/** A "call" has one response and may have a deadline; a "stream" has many responses. */
export type Use = "call" | "stream";

interface Connection {
  readonly endpoint: Endpoint;
  /** Made at the first use of the endpoint. */
  channel: Channel | undefined;
  /** It was once slow to connect, so calls don't wait for its next connection either. */
  wasSlow: boolean;
  /** Set when it leaves a request without a response; cleared when it responds again. */
  silence: { pauseMs: number; untilMs: number; hasPassedProbe?: boolean } | undefined;
}

/**
 * One lazily opened gRPC channel per endpoint, picked round-robin.
 *
 * A frozen or partitioned member does not refuse; it is only silent. While there are other
 * endpoints, one is skipped if it is slow to connect, is dialed again after a failure, or has left
 * a request without a response. Single calls retry a silent one with backoff, each after a `probe`.
 */
export class Connections {
  readonly #options: ClientOptions;
  readonly #clock: Clock;
  readonly #connections: Connection[];
  #next = 0;
  #isClosed = false;

  /** @throws ClientError "OPTIONS" without an endpoint */
  constructor(options: ClientOptions) {
    if (options.endpoints.length === 0) {
      throw new ClientError("OPTIONS", "etcdclient: no available endpoints");
    }
    // A channel reads them only at the first use of its endpoint.
    this.#options = { ...options, tls: options.tls && ownedFields(options.tls) };
    this.#clock = options.clock ?? nodeClock;
    this.#connections = options.endpoints.map((text) => ({
      endpoint: parseEndpoint(text),
      channel: options.inProcess && new InProcessChannel(options.inProcess, options),
      wasSlow: false,
      silence: undefined,
    }));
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
  pick(endpoint: string | undefined, use: Use = "call", isBusy?: Call["isBusy"]): Channel {
    if (this.#isClosed) throw closedError();
    let connection = this.#connections[0]!;
    if (endpoint !== undefined) connection = this.#named(endpoint);
    else if (this.count > 1) connection = this.#pickRoundRobin(use, isBusy);
    connection.channel ??= new Http2Channel(connection.endpoint, this.#options);
    return connection.channel;
  }

  /** Continues the round-robin at the endpoint after this channel's. */
  continueAfter(channel: Channel): void {
    const at = this.#connections.findIndex((one) => one.channel === channel);
    this.#next = (at + 1) % this.#connections.length;
  }

  /** Records that the channel's endpoint did not connect in time. */
  wasSlow(channel: Channel): void {
    for (const one of this.#connections) if (one.channel === channel) one.wasSlow = true;
  }

  /** Records that the channel's endpoint did not respond in time. */
  wasSilent(channel: Channel): void {
    const connection = this.#connections.find((one) => one.channel === channel);
    if (connection === undefined) return;
    const { silentPauseMs: pauseMs } = limits;
    connection.silence ??= { pauseMs, untilMs: this.#clock.nowMs() + pauseMs };
  }

  hasResponded(channel: Channel): void {
    for (const one of this.#connections) if (one.channel === channel) one.silence = undefined;
  }

  /** Called when an endpoint is unavailable: the silent ones may now be the better choice. */
  forgetSilences(): void {
    for (const one of this.#connections) one.silence = undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const { channel } of this.#connections) channel?.close();
  }

  /**
   * Picks round-robin. If no endpoint is healthy, a stream waits for a new connection, and a call
   * takes an established one.
   */
  #pickRoundRobin(use: Use, isBusy: Call["isBusy"]): Connection {
    const isCall = use === "call";
    const isDialing = ({ channel }: Connection) => channel?.connect() === "dialing";
    const isSlow = (one: Connection) => (one.wasSlow || one.channel?.hasFailed) && isDialing(one);
    const next = (fits: (one: Connection) => boolean) =>
      this.#nextThat((one) => !(one.channel && isBusy?.(one.channel)) && fits(one));
    return (
      next((one) => (one.silence ? isCall && this.#takeTry(one) : !isSlow(one))) ??
      next((one) => (isCall ? !isDialing(one) : !one.silence)) ??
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
    if (silence === undefined || (!silence.hasPassedProbe && nowMs < silence.untilMs)) return false;
    if (channel?.connect() !== "ready") return false;
    if (silence.hasPassedProbe) {
      silence.hasPassedProbe = false;
      silence.untilMs = nowMs + silence.pauseMs;
      return true;
    }
    silence.pauseMs = Math.min(2 * silence.pauseMs, limits.silentPauseMsMax);
    silence.untilMs = nowMs + silence.pauseMs;
    // A refusal counts as alive: a proxy may not know the method.
    probe(channel, (error) => {
      if (error?.code !== "DEADLINE_EXCEEDED" && !error?.isDropped) silence.hasPassedProbe = true;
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

/** Members serve it without a token or a leader. An empty request asks about the whole server. */
const HEALTH_CHECK: Method<Uint8Array, Buffer> = {
  path: "/grpc.health.v1.Health/Check",
  serialize: (bytes) => bytes,
  deserialize: (bytes) => bytes,
};

/** Checks that a member is alive, so that no user call has to find out by waiting at a frozen one. */
export function probe(channel: Channel, onStatus: (error: ClientError | undefined) => void): void {
  const deadlineMs = nodeClock.nowMs() + limits.probeTimeoutMs;
  channel.call(HEALTH_CHECK, { message: new Uint8Array(0), metadata: {}, deadlineMs, onStatus });
}
