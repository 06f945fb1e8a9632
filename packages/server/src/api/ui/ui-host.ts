import { ApiError } from "@kvorum/api";
import { type Clock, messageOf, rethrowInvariant } from "@kvorum/base";
import { thisBuild } from "@kvorum/base/node";
import { Status } from "@kvorum/grpc";
import type { HostResponse } from "@kvorum/ui/host-api";
import type { HttpHandler, HttpRequest, HttpResponse } from "../../shared/http/handler.ts";
import { respond, respondError, respondNotFound } from "../../shared/http/respond.ts";
import { CallMetadata } from "../gateway/call-metadata.ts";
import { peerOf } from "../gateway/json-gateway.ts";
import { refusalOf } from "../gateway/refusal.ts";
import { respondRefusal } from "../gateway/respond-json.ts";
import type { Asker, ClusterAccess } from "./cluster-access.ts";
import { findDiagnostics, readAuthState, readSummary } from "./cluster-responses.ts";
import type { ConsoleFiles } from "./console-files.ts";
import { uiLimits } from "./limits.ts";
import { listMembers, type MemberList } from "./member-list.ts";
import { readMembers } from "./members-response.ts";
import { markAsPolling } from "./polling.ts";
import { Sampler } from "./sampler.ts";
import { SAFE_HEADERS, sendFile } from "./send-file.ts";
import { statusOf } from "./status-of.ts";

export interface UiHostOptions {
  readonly cluster: ClusterAccess;
  readonly files: ConsoleFiles;
  readonly clock: Clock;
  /** Called with any error that is not an ApiError. */
  readonly onError: (error: unknown) => void;
}

interface Exchange {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  /** Below /ui/, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly asker: Asker;
}

/** Shown in a workspace that was compiled but not fully built. */
const NOT_BUILT = "The web console's files are missing: build them with npm run build.";

/** The services in which each member responds for itself. */
const PER_MEMBER = /^api\/members\/([0-9]{1,20})(\/v3\/(?:maintenance|diagnostics)\/[a-z-]+)$/;

/**
 * Serves /ui/: the web console's files, and the requests that it makes besides those to the JSON
 * API (`packages/ui/src/host-api.ts`). Used by both a member and `kvorumctl ui`.
 */
export class UiHost {
  readonly #options: UiHostOptions;
  readonly #sampler: Sampler;
  /** The tokens that `#extendToken` is showing to the members. */
  readonly #extending = new Set<string>();
  #questions = 0;

  constructor(options: UiHostOptions) {
    this.#options = options;
    this.#sampler = new Sampler(options.cluster, options.clock);
  }

  /** Serves a request whose path is /ui or begins with /ui/. */
  readonly handler: HttpHandler = (request, response) => {
    const [path = "", query = ""] = (request.url ?? "").split("?", 2);
    // This marks the host's own calls. A relayed call keeps the headers that the console gave it.
    const metadata = markAsPolling(new CallMetadata(request.headers));
    const asker = { metadata, peer: peerOf(request) };
    const below = { path: path.slice("/ui/".length), query: new URLSearchParams(query) };
    this.#serve({ request, response, asker, ...below }).catch((error: unknown) => {
      rethrowInvariant(error);
      const refusal =
        error instanceof ApiError
          ? refusalOf(error)
          : { code: Status.INTERNAL, message: messageOf(error) };
      if (!(error instanceof ApiError)) this.#options.onError(error);
      if (response.headersSent) response.destroy();
      else respondRefusal(response, refusal);
    });
  };

  stop(): void {
    this.#sampler.stop();
    this.#options.cluster.close();
  }

  async #serve(exchange: Exchange): Promise<void> {
    const { request, response, path, asker } = exchange;
    const [, id, below] = PER_MEMBER.exec(path) ?? [];
    if (id !== undefined) {
      const access = await this.#memberNamed(BigInt(id), asker);
      request.url = below;
      access.gateway(request, response);
    } else if (request.method !== "GET" && request.method !== "HEAD") {
      throw new ApiError(Status.UNIMPLEMENTED, "Method Not Allowed");
    } else if (path.startsWith("api/")) {
      if (this.#questions >= uiLimits.questionsMax) {
        throw new ApiError(
          Status.RESOURCE_EXHAUSTED,
          "too many concurrent requests from the web console",
        );
      }
      this.#questions++;
      const asked = this.#ask(exchange).finally(() => this.#questions--);
      respondUncached(response, await asked);
    } else if (request.url === "/ui") {
      // Relative, because the console may be served under another site's path prefix.
      response.writeHead(308, { Location: "ui/", "Content-Length": 0 });
      response.end();
    } else {
      const file = await this.#options.files.find(path === "" ? "index.html" : path);
      if (file !== undefined) sendFile(request, response, file);
      else if (path === "") respondError(response, 404, NOT_BUILT);
      else respondNotFound(response);
    }
  }

  async #ask({ path, query, asker }: Exchange): Promise<unknown> {
    switch (path) {
      case "api/host":
        return this.#hostResponse(asker);
      case "api/summary": {
        const summary = await readSummary(this.#options.cluster, asker);
        this.#extendToken(asker).catch(this.#options.onError);
        return summary;
      }
      case "api/diagnostics":
        return findDiagnostics(this.#options.cluster, asker);
      case "api/members":
        return readMembers(this.#options.cluster, asker);
      case "api/samples":
        return this.#sampler.samplesAfter(asker, Number(query.get("after") ?? 0) || 0);
      default:
        throw new ApiError(Status.NOT_FOUND, "Not Found");
    }
  }

  /**
   * Each member lets a simple token expire unless it is used there. Every view polls the summary,
   * so that poll uses the token at all members, and the sign-in lasts equally long at each.
   */
  async #extendToken(asker: Asker): Promise<void> {
    const { cluster } = this.#options;
    const token = asker.metadata.get("authorization") ?? "";
    // A JWT has three parts, and can't be extended.
    if (token.split(".").length !== 2 || this.#extending.has(token)) return;
    if (this.#extending.size >= uiLimits.questionsMax) return;
    this.#extending.add(token);
    // The Cluster view reports members that don't respond.
    const ignoreRefusal = (error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
    };
    const use = async (member: MemberList["members"][number]) =>
      statusOf(await cluster.member(member, asker), asker);
    try {
      const list = await listMembers(cluster, asker).catch(ignoreRefusal);
      await Promise.all((list?.members ?? []).map((member) => use(member).catch(ignoreRefusal)));
    } finally {
      this.#extending.delete(token);
    }
  }

  async #memberNamed(id: bigint, asker: Asker) {
    const { cluster } = this.#options;
    const { members } = await listMembers(cluster, asker);
    const member = members.find(({ ID }) => ID === id);
    if (member !== undefined) return cluster.member(member, asker);
    throw new ApiError(Status.NOT_FOUND, `the cluster has no member ${id}`);
  }

  async #hostResponse(asker: Asker): Promise<HostResponse> {
    const { cluster } = this.#options;
    const isAuthEnabled = await readAuthState(cluster, asker);
    return { ...cluster.about, ...thisBuild(), isAuthEnabled };
  }
}

function respondUncached(response: HttpResponse, body: unknown): void {
  for (const [name, value] of Object.entries(SAFE_HEADERS)) response.setHeader(name, value);
  response.setHeader("Cache-Control", "no-store");
  respond(response, "application/json", JSON.stringify(body));
}
