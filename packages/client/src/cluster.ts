import { etcdserverpb } from "@kvorum/api";
import { isPeerUrl } from "@kvorum/base";
import { ClientError } from "./client-error.ts";
import type { CallOptions } from "./client-options.ts";
import {
  type MemberAddResponse,
  type MemberListResponse,
  type MemberPromoteResponse,
  type MemberRemoveResponse,
  type MemberUpdateResponse,
  received,
} from "./responses.ts";
import { method } from "./transport/method.ts";
import type { Transport } from "./transport/transport.ts";

const { ClusterDefinition } = etcdserverpb;
const MEMBER_ADD = method(ClusterDefinition, ClusterDefinition.methods.memberAdd);
const MEMBER_REMOVE = method(ClusterDefinition, ClusterDefinition.methods.memberRemove);
const MEMBER_UPDATE = method(ClusterDefinition, ClusterDefinition.methods.memberUpdate);
const MEMBER_LIST = method(ClusterDefinition, ClusterDefinition.methods.memberList);
const MEMBER_PROMOTE = method(ClusterDefinition, ClusterDefinition.methods.memberPromote);

/** The cluster's members. Calls fail with ClientError. The counterpart of clientv3's Cluster. */
export class Cluster {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Linearizable unless `serializable` is set. */
  async memberList(
    options: { readonly serializable?: boolean } & CallOptions = {},
  ): Promise<MemberListResponse> {
    const request = { linearizable: !(options.serializable ?? false) };
    return received(await this.#transport.unary(MEMBER_LIST, request, "read", options));
  }

  /**
   * Adds a voter, which counts towards the quorum at once, or with `isLearner` a learner.
   * @throws ClientError "OPTIONS" for `learner` in place of `isLearner`
   */
  async memberAdd(
    peerUrls: readonly string[],
    options: { readonly isLearner?: boolean } & CallOptions = {},
  ): Promise<MemberAddResponse> {
    // `learner` is kvorumctl's flag. Ignoring it would add a voter, which may cost the quorum.
    if (Object(options).learner && options.isLearner === undefined) {
      throw new ClientError("OPTIONS", "memberAdd has no option learner: write isLearner");
    }
    const request = { peerURLs: [...peerUrls], isLearner: options.isLearner ?? false };
    return received(await this.#transport.unary(MEMBER_ADD, request, "write", options));
  }

  async memberRemove(id: bigint, options: CallOptions = {}): Promise<MemberRemoveResponse> {
    return received(await this.#transport.unary(MEMBER_REMOVE, { ID: id }, "write", options));
  }

  /** Replaces the member's peer URLs. @throws ClientError "INVALID_ARGUMENT" for a malformed one */
  async memberUpdate(
    id: bigint,
    peerUrls: readonly string[],
    options: CallOptions = {},
  ): Promise<MemberUpdateResponse> {
    // An etcd server does not validate them.
    const bad = peerUrls.length === 0 ? "" : peerUrls.find((url) => !isPeerUrl(url));
    if (bad !== undefined) {
      const text = `${JSON.stringify(bad)} is no peer URL: write it as http://HOST:PORT, without a path`;
      throw new ClientError("INVALID_ARGUMENT", text);
    }
    const request = { ID: id, peerURLs: [...peerUrls] };
    return received(await this.#transport.unary(MEMBER_UPDATE, request, "write", options));
  }

  /** Promotes a learner to a voter. The learner must have caught up. */
  async memberPromote(id: bigint, options: CallOptions = {}): Promise<MemberPromoteResponse> {
    return received(await this.#transport.unary(MEMBER_PROMOTE, { ID: id }, "write", options));
  }
}
