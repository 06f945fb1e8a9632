import type { LookupAddress } from "node:dns";
import {
  type ClientRequest,
  Agent as HttpAgent,
  type RequestOptions,
  request as requestHttp,
} from "node:http";
import { Agent as HttpsAgent, request as requestHttps } from "node:https";
import type { LookupFunction, Socket, TcpSocketConnectOpts } from "node:net";
import type { ConnectionOptions, SecureContext, TLSSocket } from "node:tls";
import { type Clock, systemCode } from "@kvorum/base";
import { explainUntrusted, limitDial, sharedLookup, systemTrustContext } from "@kvorum/base/node";
import type { DialTls } from "../../../shared/tls/dial-tls.ts";
import { peerLimits } from "../limits.ts";
import { PeerError } from "../peer-error.ts";

const REFUSAL_HINT =
  "the peer may have refused this member's certificate: " +
  "the peer's log says why, in 'rejected connection on peer endpoint'";

/** How a refusal arrives: etcd sends a TLS alert, and Node can only close the connection. */
const REFUSALS = /^(ECONNRESET|EPIPE|EPROTO|ERR_SSL_.*_ALERT_.*)$/;

export interface DialerOptions {
  /** For https URLs; undefined: the system's CAs, no certificate of its own. */
  readonly tls: DialTls | undefined;
  readonly clock: Clock;
  /** For the name's lookup and the TCP connection. The TLS handshake has a limit of its own. */
  readonly dialTimeoutMs: number;
}

export interface DialRequest {
  /** "http://host:port", "https://…", "unix://path" or "unixs://path". */
  readonly url: string;
  /** Is dialed in place of the host's addresses. TLS still verifies the host's name. */
  readonly address?: string | undefined;
  /** Begins with "/". */
  readonly path: string;
  readonly method: "GET" | "POST";
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  /** How long the caller waits for a response, if that is bounded. */
  readonly timeoutMs?: number;
  /** Takes the connection from here and gives it back; undefined: one of its own. */
  readonly kept?: KeptConnections | undefined;
}

/**
 * Connections that stay open between requests. A connection over TLS costs both sides many times
 * what a small request does. The far end closes what stays idle.
 */
export class KeptConnections {
  readonly #plain = new HttpAgent({ keepAlive: true });
  #secure: HttpsAgent | undefined;

  /** For Node's `agent` option. @param tls undefined for plain text; its check never changes */
  agentFor(tls: ConnectionOptions | undefined): HttpAgent {
    if (tls === undefined) return this.#plain;
    const { checkServerIdentity } = tls;
    this.#secure ??= new HttpsAgent({
      keepAlive: true,
      // A resumed TLS session is not verified again, so sessions are never resumed.
      maxCachedSessions: 0,
      // Node keeps no connection of a request that has such a check, unless its agent has one.
      ...(checkServerIdentity && { checkServerIdentity }),
    });
    return this.#secure;
  }

  /** Closes all kept connections, including those in use. */
  close(): void {
    this.#plain.destroy();
    this.#secure?.destroy();
  }
}

/**
 * Opens HTTP/1.1 requests to peers. Each gets its own connection unless the caller passes `kept`.
 * Streams need their own connection; repeated requests use kept ones.
 */
export class Dialer {
  readonly #options: DialerOptions;
  #systemContext: SecureContext | undefined;

  constructor(options: DialerOptions) {
    this.#options = options;
  }

  /** The caller listens for "response" and "error". @throws Error for a URL that is none */
  open(dial: DialRequest): ClientRequest {
    const { url, address, path, method, headers, signal, kept, timeoutMs } = dial;
    const target = targetOf(url);
    const tls = target.isSecure ? (this.#options.tls?.options() ?? this.#systemTrust()) : undefined;
    const options: RequestOptions & Pick<TcpSocketConnectOpts, "autoSelectFamilyAttemptTimeout"> = {
      ...target.address,
      path,
      method,
      headers,
      lookup: address === undefined ? sharedLookup : lookupOf(address),
      autoSelectFamilyAttemptTimeout: this.#addressTimeoutMs(timeoutMs),
      agent: kept?.agentFor(tls) ?? false,
      ...(signal === undefined ? {} : { signal }),
    };
    const request = tls ? requestHttps({ ...options, ...tls }) : requestHttp(options);
    request.setSocketKeepAlive(true, peerLimits.tcpKeepAliveMs);
    request.once("socket", (socket) => {
      if (request.reusedSocket) return;
      socket.setNoDelay(true);
      limitDial(socket, {
        clock: this.#options.clock,
        connectMs: this.#options.dialTimeoutMs,
        handshakeMs: peerLimits.handshakeTimeoutMs,
        errorOf: (what) => new PeerError("TIMED_OUT", `dial ${url}: ${what}`),
      });
      if (!target.isSecure) return;
      this.#options.tls?.attach?.(socket as TLSSocket);
      explainUntrusted(socket, "give its CA with --peer-trusted-ca-file");
      explainRefusal(request, socket);
    });
    return request;
  }

  /**
   * The IP addresses of a URL's host; none for a Unix socket.
   * @throws PeerError
   */
  addressesOf({ url, signal }: Pick<DialRequest, "url" | "signal">): Promise<string[]> {
    const { host } = targetOf(url).address;
    if (!host) return Promise.resolve([]);
    const { clock, dialTimeoutMs } = this.#options;
    const { promise, resolve, reject } = Promise.withResolvers<string[]>();
    const fail = (why: string) => reject(new PeerError("UNREACHABLE", `lookup ${url}: ${why}`));
    const stop = () => fail("given up");
    const timer = clock.after(dialTimeoutMs, () => fail("i/o timeout"));
    signal?.addEventListener("abort", stop);
    sharedLookup(host, { all: true }, (error, found) => {
      if (error) fail(error.message);
      else resolve([...new Set((found as LookupAddress[]).map(({ address }) => address))]);
    });
    return promise.finally(() => {
      timer.clear();
      signal?.removeEventListener("abort", stop);
    });
  }

  #systemTrust() {
    this.#systemContext ??= systemTrustContext();
    return { secureContext: this.#systemContext };
  }

  /** Time-out for each address of a name but the last. Node's default is too low for a far peer. */
  #addressTimeoutMs(timeoutMs = Number.POSITIVE_INFINITY): number {
    const { msMin, shareOfDial, shareOfCall } = peerLimits.addressTimeout;
    const shareMs = Math.min(shareOfDial * this.#options.dialTimeoutMs, shareOfCall * timeoutMs);
    return Math.round(Math.max(msMin, shareMs));
  }
}

/** Gives this address for any host. Node resolves an address to itself, without asking DNS. */
function lookupOf(address: string): LookupFunction {
  return (_, options, callback) => sharedLookup(address, options, callback);
}

interface Target {
  readonly isSecure: boolean;
  readonly address: RequestOptions;
}

/** An IPv6 zone, as in `[fe80::1%25eth0]`, which URL can't parse. Source: RFC 6874. */
const ZONE = /%25([^\]]+)(?=\])/;

function targetOf(url: string): Target {
  const unix = /^(unixs?):\/\/(.+)$/.exec(url);
  if (unix) return { isSecure: unix[1] === "unixs", address: { socketPath: unix[2]! } };
  const { protocol, hostname, port } = new URL(url.replace(ZONE, ""));
  const zone = ZONE.exec(url)?.[1];
  const isSecure = protocol === "https:";
  // URL keeps an IPv6 address in brackets, which sockets don't know.
  const host = hostname.replace(/^\[(.*)\]$/, "$1") + (zone === undefined ? "" : `%${zone}`);
  return { isSecure, address: { host, port: port === "" ? (isSecure ? 443 : 80) : Number(port) } };
}

/**
 * Adds the likely cause to the request's error, if its new TLS connection ends without a byte of a
 * response. A peer checks our certificate last, so the connection may seem established first.
 */
function explainRefusal(request: ClientRequest, socket: Socket): void {
  let hasPeerSpoken = false;
  // The key exchange shows that a TLS server is there, and not a proxy without a backend.
  socket.once("keylog", () => {
    hasPeerSpoken = true;
  });
  request.prependOnceListener("error", (error) => {
    if (!hasPeerSpoken || socket.bytesRead > 0 || !REFUSALS.test(systemCode(error) ?? "")) return;
    // OpenSSL's own text is mostly its source locations.
    const alert = /(?:ssl|tls)[\w/]* alert [a-z ]+/.exec(error.message)?.[0];
    error.message = `${alert ?? error.message.trim()}; ${REFUSAL_HINT}`;
  });
}
