import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Logger } from "../observe/logger.ts";
import {
  hostName,
  isOfBrowser,
  isOfOtherSite,
  mayBeReadOfPage,
  namesThisMachine,
} from "./browser-request.ts";
import type { HttpRequest, HttpResponse } from "./handler.ts";
import { respondError } from "./respond.ts";

export interface AccessOptions {
  /**
   * Other origins whose web pages may call this server. With "*": all. Undefined: none.
   */
  readonly corsOrigins: readonly string[] | undefined;
  /**
   * Host names accepted without TLS. With "*": all. Undefined: all but those with which a
   * foreign site's page may be calling; `ownHosts` are trusted.
   */
  readonly hostWhitelist: readonly string[] | undefined;
  readonly ownHosts: readonly string[];
  readonly isAuthEnabled: () => boolean;
  /**
   * Whether the common name of a client's certificate would be taken for its identity over gRPC:
   * client certificates are demanded, the gateway serves, and auth is on. The gateway can't carry
   * that identity on, so it refuses such clients.
   */
  readonly refusesCommonNames: () => boolean;
  readonly logger: Logger;
}

/** Names that nobody can register in the public DNS: those without a dot, and reserved domains. */
const PRIVATE_NAME = /^[^.]+$|\.(internal|local|home\.arpa)$/;

/** Monitors of every kind read these, and they show nothing of the store. */
const MONITORED_PATH = /^\/(health|version|(livez|readyz)(\/\w+)?)$/;

const COMMON_NAME =
  "CommonName of client sending a request against gateway will be ignored and not used as expected";

/**
 * The checks before any handler of the client port, in etcd's order: host name, common name, then
 * the CORS headers and the response to a preflight (OPTIONS) request. For a web page that may not
 * call, etcd only withholds those headers: the browser hides the response, but the request is still
 * carried out. Here such a request is refused.
 */
export class AccessControl {
  readonly #options: AccessOptions;
  readonly #allowsAllOrigins: boolean;
  readonly #allowsAllHosts: boolean;

  constructor(options: AccessOptions) {
    this.#options = options;
    this.#allowsAllOrigins = allowsAll(options.corsOrigins);
    this.#allowsAllHosts = allowsAll(options.hostWhitelist);
  }

  /**
   * True when the request may go on; otherwise it has had its response.
   * @param path without the query
   */
  admits(request: HttpRequest, response: HttpResponse, path: string): boolean {
    if (!(request.socket instanceof TLSSocket)) {
      if (!this.#admitsHost(request, response, path)) return false;
    } else if (path.startsWith("/v3/") && this.#hasCommonName(request.socket)) {
      respondError(response, 400, COMMON_NAME);
      return false;
    }
    const isAllowed = this.#addCorsHeaders(request, response);
    if (!isAllowed && !isReading(request) && isOfOtherSite(request)) {
      this.#refuseSite(request, response);
      return false;
    }
    if (request.method !== "OPTIONS") return true;
    response.writeHead(200, { "Content-Length": 0 });
    response.end();
    return false;
  }

  #admitsHost(request: HttpRequest, response: HttpResponse, path: string): boolean {
    if (this.#allowsAllHosts) return true;
    const host = hostName(request.headers.host ?? "");
    const { hostWhitelist } = this.#options;
    if (hostWhitelist?.includes(host) ?? !this.#mayBeRebound(request, path)) return true;
    const message = "rejecting HTTP request to prevent DNS rebinding attacks";
    this.#options.logger.warn(message, { host });
    respondError(response, 421, rebindingText(host));
    return false;
  }

  /**
   * Whether this may come from a page whose site has pointed its own name at this server. Such a
   * page can add headers like X-Forwarded-Proto, so only those that the browser controls count.
   */
  #mayBeRebound(request: HttpRequest, path: string): boolean {
    const isSuspect = mayBeReadOfPage(request) && !MONITORED_PATH.test(path);
    if (!isSuspect && !isOfBrowser(request)) return false;
    const { host = "", origin, "sec-fetch-site": site } = request.headers;
    // A page with TLS has checked the certificate of a proxy. Its reads have no Origin, but browsers
    // send Sec-Fetch-Site only over TLS and to localhost.
    if (origin === undefined ? site !== undefined : origin.startsWith("https://")) return false;
    if (origin !== undefined && this.#allowsAllOrigins) return false;
    const { ownHosts, corsOrigins = [], isAuthEnabled } = this.#options;
    const trusted = [...ownHosts, ...corsOrigins.map(hostOfOrigin)];
    const isTrusted = (name: string) => namesThisMachine(name) || trusted.includes(name);
    if (isTrusted(hostName(host)) || isTrusted(hostOfOrigin(origin ?? "null"))) return false;
    // A neighbour can claim a private name, and would gain access to a port on loopback.
    if (isLoopback(request.socket)) return true;
    return !isAuthEnabled() && !PRIVATE_NAME.test(hostName(host)) && !hasProxyLogin(request);
  }

  #hasCommonName(socket: TLSSocket): boolean {
    if (!this.#options.refusesCommonNames() || !socket.authorized) return false;
    return Boolean(socket.getPeerCertificate()?.subject?.CN);
  }

  #refuseSite(request: HttpRequest, response: HttpResponse): void {
    const { origin } = request.headers;
    this.#options.logger.warn("rejecting a request of another site's page", { origin });
    const remedy = `If it should, add its origin to --cors: ${origin}`;
    respondError(response, 403, `A page of another site may not call this server. ${remedy}`);
  }

  /** @returns whether web pages of the request's origin may call this server */
  #addCorsHeaders(request: HttpRequest, response: HttpResponse): boolean {
    const { origin } = request.headers;
    const listed = origin !== undefined && this.#options.corsOrigins?.includes(origin);
    const allowed = this.#allowsAllOrigins ? "*" : listed ? origin : undefined;
    if (allowed === undefined) return false;
    response.setHeader("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    response.setHeader("Access-Control-Allow-Origin", allowed);
    response.setHeader("Access-Control-Allow-Headers", "accept, content-type, authorization");
    return true;
  }
}

function allowsAll(list: readonly string[] | undefined): boolean {
  return list?.includes("*") === true;
}

/**
 * These methods change nothing, and the browser hides the response from other sites. Neither holds
 * for a WebSocket, although its handshake is a GET.
 */
function isReading({ method = "", upgrade }: HttpRequest): boolean {
  return !upgrade && ["GET", "HEAD", "OPTIONS"].includes(method);
}

function hostOfOrigin(origin: string): string {
  return hostName(origin.replace(/^https?:\/\//, ""));
}

/** Whether a proxy has passed a password on. No page can make its browser close the connection. */
function hasProxyLogin({ headers }: HttpRequest): boolean {
  return headers.connection === "close" && /^Basic /.test(String(headers.authorization));
}

function isLoopback({ localAddress = "" }: Socket): boolean {
  return /^(::ffff:)?127\.|^::1$/.test(localAddress);
}

// The wording is etcd's as far as tools look for it; it names the attack that the check prevents.
function rebindingText(host: string): string {
  return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`;
}
