import { ApiError, type DecodableType, decodeMessage } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { ClientError } from "@kvorum/client";
import type { Relay } from "@kvorum/client/relay";
import type { Metadata } from "@kvorum/grpc";
import type { HttpHandler } from "../../shared/http/handler.ts";
import { IDLE } from "../../state-machine/auth/tokens/tokens.ts";
import { JsonGateway } from "../gateway/json-gateway.ts";
import { HISTORY } from "../rpc/watch/watch-history.ts";
import type { Asker, MemberAccess } from "./cluster-access.ts";
import { uiLimits } from "./limits.ts";
import { POLLING } from "./polling.ts";
import { relayMethods } from "./relay-methods.ts";

export interface RemoteApiOptions {
  readonly relay: Relay;
  readonly clock: Clock;
  /**
   * Whether the host connects with its own certificate, which says nothing about the console's
   * user. A caller without a token is then anonymous.
   */
  readonly isGateway: boolean;
}

/** What the client puts before the reason for a failed connection. */
const UNCONNECTED = "No connection established. Last error: ";

/** The web console's access to other servers, over gRPC, which every etcd speaks. */
export class RemoteApi implements MemberAccess {
  readonly gateway: HttpHandler;
  readonly #options: RemoteApiOptions;

  constructor(options: RemoteApiOptions) {
    this.#options = options;
    const gateway = new JsonGateway({
      methods: relayMethods({ relay: options.relay, metadata: (given) => this.#metadata(given) }),
      clock: options.clock,
      messageBytesMax: uiLimits.relayedBytesMax,
    });
    this.gateway = gateway.handler;
  }

  async ask<Response>(
    { metadata }: Asker,
    path: string,
    request: Uint8Array,
    responseType: DecodableType<Response>,
  ): Promise<Response> {
    const { relay } = this.#options;
    const timeoutMs = uiLimits.askTimeoutMs;
    const call = { path, metadata: this.#metadata(metadata), timeoutMs };
    try {
      return decodeMessage(responseType, await relay.unary(call, request, "read"));
    } catch (cause) {
      const error = relay.errorOf(cause);
      // Why no attempt succeeded, such as an untrusted certificate, says more than that time is up.
      const { message } = error.cause instanceof ClientError ? error.cause : error;
      throw new ApiError(error.grpcCode, message.replace(UNCONNECTED, ""), { cause });
    }
  }

  metrics(timeoutMs: number = uiLimits.askTimeoutMs): Promise<string> {
    return this.#options.relay.metrics(timeoutMs);
  }

  close(): void {
    this.#options.relay.close();
  }

  #metadata(given: Metadata): Readonly<Record<string, string>> {
    const token = given.get("authorization");
    const seen = given.get(HISTORY);
    return {
      ...(token === undefined ? {} : { token }),
      ...(seen === undefined ? {} : { [HISTORY]: seen }),
      ...(given.get(POLLING) === "1" ? { [POLLING]: "1" } : {}),
      ...(given.get("hasleader") === "true" ? { hasleader: "true" } : {}),
      ...(given.get(IDLE) === "1" ? { [IDLE]: "1" } : {}),
      ...(this.#options.isGateway ? { "grpcgateway-accept": "application/json" } : {}),
    };
  }
}
