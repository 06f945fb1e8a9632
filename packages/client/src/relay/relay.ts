import { asClientError, type ClientError } from "../client-error.ts";
import type { ClientOptions } from "../client-options.ts";
import type { Safety } from "../retry/retries.ts";
import type { GrpcCall } from "../transport/grpc-call.ts";
import type { Method } from "../transport/method.ts";
import { Transport } from "../transport/transport.ts";
import { readMetrics } from "./read-metrics.ts";

/** A call that is forwarded for another client. */
export interface RelayedCall {
  /** "/package.Service/Method" */
  readonly path: string;
  /** Without a "token", the call runs as the relay's user; an empty token means no user. */
  readonly metadata: Readonly<Record<string, string>>;
  /** Absent: until the connection breaks. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A bidirectional stream of encoded messages. Pass its error to `errorOf`. */
export type RelayedStream = GrpcCall<Uint8Array, Buffer>;

/** Forwards calls to a cluster as raw bytes, with a client's failover and authentication. */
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
    // A watch reports a stale token in a message, which is forwarded unread; so get a new token.
    if (call.metadata.token === undefined) this.#transport.forgetToken();
    return this.#transport.bidiStream(methodAt(call.path), call);
  }

  /** Converts a stream's error. If the token was stale, the relay's user gets a new one. */
  errorOf(cause: unknown): ClientError {
    const error = asClientError(cause);
    this.#transport.forgetTokenOf(error);
    return error;
  }

  /** Reads /metrics from the first endpoint that serves it. @throws ClientError */
  async metrics(timeoutMs: number): Promise<string> {
    const { endpoints, tls, onWarning, caAdvice } = this.#options;
    let failure: unknown;
    for (const endpoint of endpoints) {
      try {
        return await readMetrics(endpoint, {
          tls,
          onWarning,
          caAdvice,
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
  return { path, serialize: (bytes) => bytes, deserialize: (bytes) => bytes };
}
