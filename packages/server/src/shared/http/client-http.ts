import { rethrowInvariant } from "@kvorum/base";
import { METRICS_CONTENT_TYPE } from "../observe/metrics.ts";
import { AccessControl, type AccessOptions } from "./access.ts";
import { formatDebugVars } from "./debug-vars.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "./handler.ts";
import { type HealthOptions, serveHealth } from "./health.ts";
import { LargeRequests } from "./large-requests.ts";
import { findProbe, serveProbe } from "./probes.ts";
import {
  refuseUnlessGet,
  respond,
  respondCompressed,
  respondError,
  respondNotFound,
} from "./respond.ts";

export interface ClientHttpOptions extends HealthOptions, AccessOptions {
  /**
   * Serves what stands under /v3/ (the request's url is already the one under /v3/ where /v3beta/
   * was asked for). Undefined: 404.
   */
  readonly gateway?: HttpHandler | undefined;
  /** Serves what stands under /v2/. Undefined: 404. */
  readonly v2?: HttpHandler | undefined;
  /** Serves what stands under /ui/. Undefined: 404. */
  readonly ui?: HttpHandler | undefined;
  /** See `LargeRequests`. Undefined: no limit. */
  readonly largeRequestsBytesMax?: number;
}

const OLD_GATEWAY = "/v3beta/";
const GATEWAY = "/v3/";
const V2 = "/v2/";
const UI = "/ui/";

/**
 * The HTTP endpoints of the client port: use the result with node:http's createServer for HTTP/1.1,
 * and with `createHttp2Handler` for HTTP/2.
 */
export function createClientHttp(options: ClientHttpOptions): HttpHandler {
  const access = new AccessControl(options);
  const large = new LargeRequests(options.largeRequestsBytesMax ?? Number.POSITIVE_INFINITY);
  return (request, response) => {
    dropOrigin(request);
    if (request.url?.startsWith(OLD_GATEWAY)) {
      request.url = GATEWAY + request.url.slice(OLD_GATEWAY.length);
    }
    const target = readTarget(request);
    if (!access.admits(request, response, target.path)) return;
    if (!large.admits(request, response, { countsBody: target.path.startsWith(V2) })) return;
    if (target.path.startsWith(GATEWAY) && options.gateway !== undefined) {
      options.gateway(request, response);
      return;
    }
    if (target.path.startsWith(V2) && options.v2 !== undefined) {
      options.v2(request, response);
      return;
    }
    if (`${target.path}/`.startsWith(UI) && options.ui !== undefined) {
      options.ui(request, response);
      return;
    }
    settle(options, response, serveEndpoint(options, { request, response, ...target }));
  };
}

/**
 * The endpoints of --listen-metrics-urls: metrics and health alone, without CORS and host check.
 */
export function createMetricsHttp(options: HealthOptions): HttpHandler {
  return (request, response) => {
    dropOrigin(request);
    const exchange = { request, response, ...readTarget(request) };
    settle(options, response, serveObserved(options, exchange));
  };
}

interface Exchange {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  readonly path: string;
  readonly query: URLSearchParams;
}

async function serveEndpoint(options: HealthOptions, exchange: Exchange): Promise<void> {
  const { request, response, path } = exchange;
  if (path === "/version") {
    if (refuseUnlessGet(request, response)) return;
    const { server, cluster, storage } = options.node.versions();
    const body = {
      etcdserver: server,
      etcdcluster: cluster ?? "not_decided",
      storage: storage ?? "unknown",
    };
    respond(response, "application/json", JSON.stringify(body));
  } else if (path === "/debug/vars") {
    if (refuseUnlessGet(request, response)) return;
    const body = formatDebugVars(options.node.debugVars());
    respond(response, "application/json; charset=utf-8", body);
  } else {
    await serveObserved(options, exchange);
  }
}

async function serveObserved(options: HealthOptions, exchange: Exchange): Promise<void> {
  const { request, response, path, query } = exchange;
  if (path === "/metrics") {
    await respondCompressed(exchange, METRICS_CONTENT_TYPE, await options.node.metricsText());
  } else if (path === "/health") {
    await serveHealth(options, request, { response, query });
  } else {
    const probe = findProbe(path);
    if (probe === undefined) respondNotFound(response);
    else await serveProbe(options, probe, exchange);
  }
}

/** A target may be a whole URL, as in some probes of proxies (RFC 9112 3.2.2). */
function dropOrigin(request: HttpRequest): void {
  request.url = request.url?.replace(/^https?:\/\/[^/?]*\/?/i, "/");
}

/** Path without escapes, and query. */
function readTarget(request: HttpRequest): Pick<Exchange, "path" | "query"> {
  const target = request.url ?? "/";
  const mark = target.indexOf("?");
  const raw = mark < 0 ? target : target.slice(0, mark);
  const query = new URLSearchParams(mark < 0 ? "" : target.slice(mark + 1));
  try {
    return { path: decodeURIComponent(raw), query };
  } catch {
    return { path: raw, query };
  }
}

// The handlers catch what they expect; anything else is a fault of this server, and is shown as
// one.
function settle(options: HealthOptions, response: HttpResponse, served: Promise<void>): void {
  served.catch((error: unknown) => {
    rethrowInvariant(error);
    options.logger.error("failed to serve an HTTP request", { error });
    if (response.headersSent) response.destroy();
    else respondError(response, 500, "Internal Server Error");
  });
}
