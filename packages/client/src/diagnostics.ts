import { etcdserverpb, kvorumpb } from "@kvorum/api";
import type { EndpointCallOptions } from "./client-options.ts";
import { type MemberListResponse, type Response, received } from "./responses.ts";
import { method } from "./transport/method.ts";
import type { Transport } from "./transport/transport.ts";

const { DiagnosticsDefinition } = kvorumpb;
const { methods } = DiagnosticsDefinition;
const USAGE = method(DiagnosticsDefinition, methods.usage);
const TRAFFIC = method(DiagnosticsDefinition, methods.traffic);
const KEY_HISTORY = method(DiagnosticsDefinition, methods.keyHistory);
const REVISION_TIMES = method(DiagnosticsDefinition, methods.revisionTimes);
const REVISION_AT = method(DiagnosticsDefinition, methods.revisionAt);
const ENGINE = method(DiagnosticsDefinition, methods.engine);
const SELF_CHECK = method(DiagnosticsDefinition, methods.selfCheck);
const CLAIM_BACKUP = method(DiagnosticsDefinition, methods.claimBackup);
const { ClusterDefinition } = etcdserverpb;
const MEMBER_LIST = method(ClusterDefinition, ClusterDefinition.methods.memberList);
const NOT_LOAD = { "client-api-version": "3.7", "kvorum-console": "1" };

export type UsageResponse = Response<kvorumpb.UsageResponse>;
export type TrafficResponse = Response<kvorumpb.TrafficResponse>;
export type KeyHistoryResponse = Response<kvorumpb.KeyHistoryResponse>;
export type RevisionTimesResponse = Response<kvorumpb.RevisionTimesResponse>;
export type EngineResponse = Response<kvorumpb.EngineResponse>;
export type SelfCheckResponse = Response<kvorumpb.SelfCheckResponse>;
export type ClaimBackupResponse = Response<kvorumpb.ClaimBackupResponse>;
export type RevisionAtResponse = Response<kvorumpb.RevisionAtResponse>;

/**
 * Kvorum's own service; diagnostics.proto describes the fields. Each member responds from its own
 * state, so pass `endpoint` to choose one. Calls fail with ClientError, "UNIMPLEMENTED" from etcd.
 */
export class Diagnostics {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** What fills the store, by prefix. */
  async usage(
    request: Partial<kvorumpb.UsageRequest> = {},
    options: EndpointCallOptions = {},
  ): Promise<UsageResponse> {
    const { prefix = new Uint8Array(0), depth = 0, limit = 0 } = request;
    return received(await this.#transport.unary(USAGE, { prefix, depth, limit }, "read", options));
  }

  /** Who loaded the member in the last minute. */
  async traffic(
    { limit = 0 }: Partial<kvorumpb.TrafficRequest> = {},
    options: EndpointCallOptions = {},
  ): Promise<TrafficResponse> {
    return received(await this.#transport.unary(TRAFFIC, { limit }, "read", options));
  }

  /** The member's storage engine. */
  async engine(options: EndpointCallOptions = {}): Promise<EngineResponse> {
    return received(await this.#transport.unary(ENGINE, {}, "read", options));
  }

  /** What the member finds wrong with its peers and certificates. It dials the peers for this. */
  async selfCheck(options: EndpointCallOptions = {}): Promise<SelfCheckResponse> {
    return received(await this.#transport.unary(SELF_CHECK, {}, "read", options));
  }

  /**
   * Makes the member's cluster the owner of its backup archive, as `kvorumctl backup claim` does.
   * A fenced cluster then serves again.
   */
  async claimBackup(options: EndpointCallOptions = {}): Promise<ClaimBackupResponse> {
    return received(await this.#transport.unary(CLAIM_BACKUP, {}, "write", options));
  }

  /** The member list, for polling: it needs no quorum, and `traffic` doesn't count it as load. */
  async members(options: EndpointCallOptions = {}): Promise<MemberListResponse> {
    const call = { ...options, metadata: NOT_LOAD };
    return received(
      await this.#transport.unary(MEMBER_LIST, { linearizable: false }, "read", call),
    );
  }

  /** One page of a key's versions, newest first. */
  async keyHistory(
    request: Partial<kvorumpb.KeyHistoryRequest> & { readonly key: Uint8Array },
    options: EndpointCallOptions = {},
  ): Promise<KeyHistoryResponse> {
    const {
      key,
      beforeRevision = 0,
      limit = 0,
      withValues = false,
      serializable = false,
    } = request;
    const whole = { key, beforeRevision, limit, withValues, serializable };
    return received(await this.#transport.unary(KEY_HISTORY, whole, "read", options));
  }

  /** When these revisions were written. */
  async revisionTimes(
    revisions: readonly number[],
    options: EndpointCallOptions = {},
  ): Promise<RevisionTimesResponse> {
    const request = { revisions: revisions.map(BigInt) };
    return received(await this.#transport.unary(REVISION_TIMES, request, "read", options));
  }

  /** The revision that was current at a time. Fails with "OUT_OF_RANGE" if that is unknown. */
  async revisionAt(
    { timeMs = 0, agoMs = 0 }: Partial<kvorumpb.RevisionAtRequest>,
    options: EndpointCallOptions = {},
  ): Promise<RevisionAtResponse> {
    return received(await this.#transport.unary(REVISION_AT, { timeMs, agoMs }, "read", options));
  }
}
