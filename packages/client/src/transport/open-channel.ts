import { type ChannelCredentials, connectivityState, Client as GrpcClient } from "@grpc/grpc-js";
import { nodeClock, TIMER_MS_MAX } from "@kvorum/base/node";
import type { ClientOptions } from "../client-options.js";
import { limits } from "../limits.js";
import { stateOf } from "./dialing.js";
import type { Endpoint } from "./endpoint.js";

export interface ChannelSettings {
  readonly credentials: ChannelCredentials;
  /** The ping interval. */
  readonly keepaliveMs: number;
  /** Whether it avoids sharing connections and dials with other channels of the process. */
  readonly isApart: boolean;
}

/** A channel that dials at its first use. */
export function openChannel(
  endpoint: Endpoint,
  options: ClientOptions,
  { credentials, keepaliveMs, isApart }: ChannelSettings,
): GrpcClient {
  const serverName = options.tls?.serverName ?? endpoint.serverName;
  return new GrpcClient(endpoint.target, credentials, {
    "grpc.keepalive_time_ms": keepaliveMs,
    // grpc-js caps the interval above by itself, but not this timeout.
    "grpc.keepalive_timeout_ms": Math.min(
      options.keepaliveTimeoutMs ?? limits.keepaliveTimeoutMs,
      TIMER_MS_MAX,
    ),
    "grpc.keepalive_permit_without_calls": 0,
    "grpc.max_send_message_length": options.sendBytesMax ?? limits.sendBytesMax,
    "grpc.max_receive_message_length": options.receiveBytesMax ?? -1,
    "grpc-node.flow_control_window": limits.receiveWindowBytes,
    "grpc.per_rpc_retry_buffer_size": limits.callBufferBytes,
    "grpc.initial_reconnect_backoff_ms": limits.reopenWaitMs,
    "grpc.max_reconnect_backoff_ms": limits.redialWaitMsMax,
    "grpc.use_local_subchannel_pool": isApart ? 1 : 0,
    // The client does its own failover, and the environment's HTTP proxy is not meant for the
    // store.
    "grpc.enable_http_proxy": 0,
    "grpc.service_config_disable_resolution": 1,
    ...(serverName === undefined || endpoint.tls === "never"
      ? {}
      : { "grpc.ssl_target_name_override": serverName, "grpc.default_authority": serverName }),
  });
}

/**
 * Closes a channel, one turn later unless it is connected. grpc-js resolves an IP address in the
 * turn after a channel's first call, whatever the client's clock. A channel that was closed in
 * between revives and dials forever.
 */
export function closeChannel(channel: GrpcClient): void {
  if (stateOf(channel) === connectivityState.READY) channel.close();
  else nodeClock.soon(() => channel.close());
}
