import type { ClientDuplexStream } from "@grpc/grpc-js";
import { asBuffer } from "@kvorum/base";
import { asClientError, type ClientError } from "../client-error.js";
import type { ClientOptions } from "../client-options.js";
import type { Method } from "../method.js";
import type { Safety } from "../retries.js";
import { Transport } from "../transport.js";
import { readMetrics } from "./read-metrics.js";

/** A call of somebody else's that is passed on. */
export interface RelayedCall {
  /** "/package.Service/Method" */
  readonly path: string;
  /** Without a "token" in it the relay's own user asks; an empty one means nobody. */
  readonly metadata: Readonly<Record<string, string>>;
  /** Absent: until the connection breaks. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Messages both ways, encoded. Its errors are gRPC's; `errorOf` makes them ClientErrors. */
export type RelayedStream = ClientDuplexStream<Uint8Array, Buffer>;

/** Passes calls on to a cluster as the bytes that they are, with a client's failover and user. */
export class Relay {
  readonly #options: ClientOptions;
  readonly #transport: Transport;

  /** @throws ClientError "OPTIONS" */
  constructor(options: ClientOptions) {
    this.#options = options;
    this.#transport = new Transport(options);
  }

  /** @throws ClientError */
  unary(call: RelayedCall, message: Uint8Array, safety: Safety): Promise<Buffer> {
    return this.#transport.unary(methodAt(call.path), message, safety, call);
  }

  /** A call of any kind that gives or takes more than one message. @throws ClientError */
  stream(call: RelayedCall): Promise<RelayedStream> {
    // A watch says of an old token in a message of its own, which is passed on like any other.
    if (call.metadata.token === undefined) this.#transport.forgetToken();
    return this.#transport.bidiStream(methodAt(call.path), call);
  }

  /** What ended a stream. The relay's user gets a new token if it was for the old one. */
  errorOf(cause: unknown): ClientError {
    const error = asClientError(cause);
    this.#transport.forgetTokenOf(error);
    return error;
  }

  /** The page /metrics of the first endpoint that has one. @throws ClientError */
  async metrics(timeoutMs: number): Promise<string> {
    const { endpoints, tls, onWarning } = this.#options;
    let failure: unknown;
    for (const endpoint of endpoints) {
      try {
        return await readMetrics(endpoint, {
          tls,
          onWarning,
          timeoutMs,
          clock: this.#transport.clock,
        });
      } catch (error) {
        failure = error;
      }
    }
    throw asClientError(failure);
  }

  close(): void {
    this.#transport.close();
  }
}

function methodAt(path: string): Method<Uint8Array, Buffer> {
  return { path, serialize: asBuffer, deserialize: (bytes) => bytes };
}
