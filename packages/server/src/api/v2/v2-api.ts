import { posix } from "node:path";
import { apiErrorText } from "@kvorum/api";
import { type Clock, rethrowInvariant } from "@kvorum/base";
import type { HttpHandler } from "../../shared/http/handler.ts";
import { respondError, respondNotFound } from "../../shared/http/respond.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { V2Access } from "./access.ts";
import { Changes } from "./changes.ts";
import { admitMethods, type Exchange, respondMessage } from "./exchange.ts";
import { unescapeBytes } from "./form.ts";
import { KEYS_PATH, KeysHandler } from "./keys-handler.ts";
import { MEMBERS_PATH, serveMembers } from "./members-handler.ts";
import { Replica } from "./replica.ts";
import { STATS_PATH, StatsHandler } from "./stats-handler.ts";
import { StoreStats } from "./store-stats.ts";

export interface V2Options {
  readonly access: V2Access;
  readonly clock: Clock;
  readonly logger: Logger;
  /** See `ChangesOptions`. */
  readonly keysBytesMax?: number;
}

/**
 * etcd's API before v3, under /v2/: a form in, JSON out. It is a client of the member that it runs
 * in, and keeps its keys in the v3 store (`records.ts`). Loaded only with --enable-v2.
 *
 * ```
 *  GET             keys-handler -> key-read -----------------> replica (memory)
 *  PUT POST DELETE keys-handler -> changes -> key-change -> one v3 transaction
 *  GET ?wait=true  keys-handler -> watchers <- replica <------ watch of the v3 store
 * ```
 */
export class V2Api {
  readonly #options: V2Options;
  readonly #replica: Replica;
  readonly #changes: Changes;
  readonly #keys: KeysHandler;
  readonly #stats: StatsHandler;
  #isStopped = false;

  constructor(options: V2Options) {
    this.#options = options;
    const { access, clock, logger, keysBytesMax } = options;
    const replica = new Replica({ ...options, onGap: () => this.endWatches() });
    const changes = new Changes({ access, replica, clock, logger, keysBytesMax });
    const stats = new StoreStats();
    this.#replica = replica;
    this.#changes = changes;
    this.#keys = new KeysHandler({ access, replica, changes, stats, clock });
    const store = () => stats.json({ expired: changes.expired, watchers: replica.watchers.count });
    this.#stats = new StatsHandler({ access, clock, store });
  }

  /** Serves a request whose path begins with /v2/. */
  readonly handler: HttpHandler = (request, response) => {
    const [raw, query = ""] = splitTarget(request.url ?? "");
    const path = /%(?![0-9a-fA-F]{2})/.test(raw) ? undefined : unescapeBytes(raw);
    if (path === undefined) {
      respondError(response, 400, "400 Bad Request");
      return;
    }
    const asked = { request, response, method: request.method ?? "GET", path, query };
    const exchange = { ...asked, call: this.#options.access.observe?.(asked) };
    this.#serve(exchange)
      .catch((error: unknown) => {
        rethrowInvariant(error);
        this.#options.logger.error("failed to serve a request of the v2 API", { error });
        if (response.headersSent) response.destroy();
        else respondMessage(exchange, 500, "Internal Server Error");
      })
      .finally(() => exchange.call?.served());
  };

  /**
   * Ends the watches and refuses new and queued requests; a change in flight still gets its
   * response.
   */
  stop(): void {
    this.#isStopped = true;
    this.#changes.stop();
    this.#stats.stop();
    this.#replica.stop();
    this.endWatches();
  }

  /** Call it when authentication is turned on. A client that watches again is refused. */
  endWatches(): void {
    this.#keys.endWatches();
  }

  async #serve(exchange: Exchange): Promise<void> {
    const { path, response } = exchange;
    const { access } = exchange.call ?? this.#options;
    const clean = cleaned(path);
    if (this.#isStopped) respondMessage(exchange, 503, apiErrorText("stopped"));
    else if (path !== clean) redirect(exchange, clean);
    else if (isUnder(path, KEYS_PATH)) await this.#keys.serve(exchange);
    else if (NAMING_MEMBERS.test(path) && access.standing().isAuthEnabled) {
      respondMessage(exchange, 401, "Insufficient credentials");
    } else if (isUnder(path, MEMBERS_PATH)) await serveMembers(access, exchange);
    else if (path.startsWith(STATS_PATH)) await this.#stats.serve(exchange);
    else if (path === "/v2/machines") await this.#machines(exchange);
    else if (path.startsWith("/v2/auth/")) respondMessage(exchange, 403, NO_USERS);
    else respondNotFound(response);
  }

  async #machines(exchange: Exchange): Promise<void> {
    if (!admitMethods(exchange, ["GET", "HEAD"])) return;
    const members = await this.#options.access.members();
    const body = members
      .flatMap(({ clientURLs }) => clientURLs)
      .sort()
      .join(", ");
    exchange.response.writeHead(200, {
      "Content-Type": "text/plain; charset=utf-8",
      "Content-Length": Buffer.byteLength(body),
    });
    exchange.response.end(body);
  }
}

/** Paths besides /v2/members that need the member list, which authentication restricts to users. */
const NAMING_MEMBERS = /^\/v2\/(machines|stats\/(self|leader))$/;

/** Sent with status 403: etcd's client shows the message of a refusal, not of a server error. */
const NO_USERS = "the v2 API has no users here; with those of the v3 API it is closed";

function splitTarget(url: string): [string, string?] {
  const mark = url.indexOf("?");
  return mark < 0 ? [url] : [url.slice(0, mark), url.slice(mark + 1)];
}

function isUnder(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`);
}

/** Without empty names, "." and ".."; a slash at the end stays. */
function cleaned(path: string): string {
  const clean = posix.normalize(path);
  return clean.endsWith("/.") ? clean.slice(0, -1) : clean;
}

/** Source: Go's ServeMux. */
function redirect({ response, method, query }: Exchange, path: string): void {
  const escaped = encodeURI(path).replace(/[?#]/g, encodeURIComponent);
  const location = escaped + (query === "" ? "" : `?${query}`);
  const isRead = method === "GET" || method === "HEAD";
  const shown = location.replaceAll("&", "&amp;").replaceAll('"', "&#34;");
  const body = isRead ? `<a href="${shown}">Moved Permanently</a>.\n\n` : "";
  response.writeHead(301, {
    Location: location,
    ...(isRead ? { "Content-Type": "text/html; charset=utf-8" } : {}),
    "Content-Length": Buffer.byteLength(body),
  });
  response.end(body);
}
