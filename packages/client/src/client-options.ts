import type { Clock } from "@kvorum/base";
import type { InProcessCarrier } from "./transport/carrier.ts";

/** Certificates and a key, in PEM format. */
export interface TlsCertificates {
  /** The CA certificates to verify the server against. Default: the system's. */
  readonly ca?: Buffer;
  /** This client's certificate and key; both or none. */
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

/** TLS settings. */
export interface TlsOptions extends TlsCertificates {
  /**
   * Called before each new connection, to pick up renewed certificates. What it returns takes the
   * place of `ca`, `cert` and `key`. If it throws or its result is unusable, the client warns and
   * keeps the last good ones.
   */
  readonly reload?: () => TlsCertificates | Promise<TlsCertificates>;
  /** The server name to request and verify, instead of the endpoint's host. */
  readonly serverName?: string;
  /** Accept any certificate; refused together with `ca`. For tests only. */
  readonly insecureSkipVerify?: boolean;
}

/** A user's name and password, or a token that was issued elsewhere (JWT). */
export type AuthOptions =
  { readonly username: string; readonly password: string } | { readonly token: string };

export interface ClientOptions {
  /** `host:port`, `http(s)://host:port` or `unix(s)://path`; at least one. */
  readonly endpoints: readonly string[];
  /** Refused if an endpoint starts with `http://`. */
  readonly tls?: TlsOptions;
  readonly auth?: AuthOptions;
  /**
   * How long a request without a deadline keeps retrying endpoints that refuse it. It waits longer
   * for endpoints that don't respond at all. Unless this or `requestTimeoutMs` is set, `follow`,
   * `observe`, locks and campaigns wait for a server indefinitely, as a watch does.
   */
  readonly dialTimeoutMs?: number;
  /** The timeout for requests that set no `timeoutMs`. Default: no timeout. */
  readonly requestTimeoutMs?: number;
  readonly keepaliveTimeMs?: number;
  readonly keepaliveTimeoutMs?: number;
  readonly sendBytesMax?: number;
  /** -1 (the default) means no limit. */
  readonly receiveBytesMax?: number;
  /**
   * Receives problems that fail no call: a watch or keepalive stream that stays down, certificates
   * that need attention, and a lock that `await using` can't release. By default, the last two
   * become process warnings.
   */
  readonly onWarning?: (text: string) => void;
  /** The remedy that errors name for an untrusted certificate, such as a program's own flag. */
  readonly caAdvice?: string;
  readonly clock?: Clock;
  /** @internal Replaces the network as the way to the client's one endpoint. */
  readonly inProcess?: InProcessCarrier;
}

/** Options that every call accepts. */
export interface CallOptions {
  /** Milliseconds until the call fails with "DEADLINE_EXCEEDED", retries included. */
  readonly timeoutMs?: number | undefined;
  /** Ends the call with "CANCELLED". */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a call that can be directed to a specific endpoint. */
export interface EndpointCallOptions extends CallOptions {
  /** One of the client's endpoints, as given; undefined means any. */
  readonly endpoint?: string | undefined;
}
