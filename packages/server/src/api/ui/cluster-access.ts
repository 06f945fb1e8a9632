import type { DecodableType, etcdserverpb } from "@kvorum/api";
import type { Metadata, Peer } from "@kvorum/grpc";
import type { HostResponse } from "@kvorum/ui/host-api";
import type { HttpHandler } from "../../shared/http/handler.ts";

/** Who asks: the console's request. */
export interface Asker {
  readonly metadata: Metadata;
  readonly peer: Peer;
}

/** A server of the API, asked in the name of the console's user. */
export interface ApiAccess {
  /** Asks a unary method. @throws ApiError */
  ask<Response>(
    asker: Asker,
    path: string,
    request: Uint8Array,
    responseType: DecodableType<Response>,
  ): Promise<Response>;
  /** Its API in JSON, under /v3/. */
  readonly gateway: HttpHandler;
}

/** One member, and no other. */
export interface MemberAccess extends ApiAccess {
  /** The text of its /metrics. @throws an error whose message is shown */
  metrics(): Promise<string>;
}

/**
 * What the web console's host needs of a cluster. A member implements it with itself and the client
 * URLs of the others, `kvorumctl ui` with the endpoints that it was given.
 */
export interface ClusterAccess extends ApiAccess {
  readonly about: Pick<HostResponse, "kind" | "endpoints" | "memberId" | "user">;
  /**
   * Reaches one member of the list that the cluster gave.
   * @throws ApiError when none of its addresses responds as this member
   */
  member(member: etcdserverpb.Member, asker: Asker): Promise<MemberAccess>;
  /**
   * The text of /metrics at a member's published URLs, whoever serves it there. @throws any error
   */
  publishedMetrics(member: etcdserverpb.Member): Promise<string>;
  /** Ends every call to other servers. */
  close(): void;
}
