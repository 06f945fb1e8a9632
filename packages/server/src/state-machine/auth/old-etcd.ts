// etcd before 3.6.14 checks too little of a transaction: not its nested transactions, and not the
// `prev_kv` or the lease of its puts. So it applies some entries that Kvorum refuses.
import { ApiError, type DecodedProposal, type etcdserverpb } from "@kvorum/api";
import { hexId, type MemberId } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import type { Lessor } from "@kvorum/mvcc";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { AuthStore } from "./auth-store.ts";
import { RequestRefusals } from "./request-refusals.ts";

/** The oldest 3.6 that is known to check a transaction's permissions as Kvorum does. */
export const AUTH_PATCH_MIN = 14;

export interface OldEtcdGuardOptions {
  readonly id: MemberId;
  readonly cluster: Pick<Cluster, "version" | "members">;
  readonly opened: { readonly auth: AuthStore; readonly lessor: Pick<Lessor, "spanOf"> };
  /** The version is undefined if the member doesn't respond. */
  readonly peers: { serverVersionOf(member: ClusterMember): Promise<string | undefined> };
}

/**
 * Keeps this member from diverging from such an etcd. The cluster stores no patch version, so the
 * members are asked for theirs. One that doesn't respond is not held against the cluster.
 */
export class OldEtcdGuard {
  readonly #options: OldEtcdGuardOptions;
  readonly #refusals: RequestRefusals;
  /** The members that have told a safe version. */
  readonly #safe = new Set<MemberId>();
  /** The disputed entry that waits, and what the members have responded. */
  #asked: { readonly proposal: DecodedProposal; result?: { old: string | undefined } } | undefined;

  constructor(options: OldEtcdGuardOptions) {
    this.#options = options;
    this.#refusals = new RequestRefusals(options.opened.auth, () => options.opened.lessor);
  }

  /** Call it before authentication is turned on. @throws ApiError */
  async checkEnable(): Promise<void> {
    if (this.#options.opened.auth.isEnabled || !this.#mayHaveOld()) return;
    const old = await this.#findOld();
    if (old === undefined) return;
    const text = `${old}, which checks permissions differently: upgrade it to 3.6.${AUTH_PATCH_MIN} or move it to Kvorum, and then turn authentication on`;
    throw new ApiError(Status.FAILED_PRECONDITION, text);
  }

  /**
   * Whether the entry may be applied; false while the members are being asked. Authentication can
   * be turned on at the etcd itself, or the etcd can join later.
   * @throws Error if a member applies this entry, and Kvorum would refuse it
   */
  admits(proposal: DecodedProposal): boolean {
    if (this.#asked?.proposal !== proposal) {
      if (!this.#isDisputed(proposal)) return true;
      const asked = { proposal };
      this.#asked = asked;
      void this.#findOld().then((old) => Object.assign(asked, { result: { old } }));
    }
    const { result } = this.#asked;
    if (result?.old === undefined) return result !== undefined;
    throw new Error(
      `${result.old}, which applies a transaction for which the user ${JSON.stringify(proposal.username)} lacks a permission. ` +
        `This member stops, since its data would differ. Upgrade every etcd to 3.6.${AUTH_PATCH_MIN}, and then replace this member with an empty one`,
    );
  }

  #isDisputed({ txn, username, authRevision }: DecodedProposal): boolean {
    if (txn === undefined || !this.#options.opened.auth.isEnabled || !this.#mayHaveOld())
      return false;
    const who = { username, revision: authRevision };
    if (this.#refusals.txn(who, txn) === undefined) return false;
    return this.#refusals.txn(who, partCheckedByOldEtcd(txn)) === undefined;
  }

  /** The cluster's version is that of its oldest member, or 3.0 until all have told theirs. */
  #mayHaveOld(): boolean {
    return /^3\.[06]\./.test(this.#options.cluster.version);
  }

  /** @returns a clause that names such a member, if one responds */
  async #findOld(): Promise<string | undefined> {
    const { id: ownId, cluster, peers } = this.#options;
    const unknown = cluster.members().filter(({ id }) => id !== ownId && !this.#safe.has(id));
    const versions = await Promise.all(unknown.map((member) => peers.serverVersionOf(member)));
    for (const [i, { id }] of unknown.entries()) {
      const version = versions[i];
      if (version === undefined) continue;
      if (checksTooLittle(version))
        return `member ${hexId(id)} runs etcd ${JSON.stringify(version)}`;
      this.#safe.add(id);
    }
    return undefined;
  }
}

/** Whether this server version is a 3.6 before `AUTH_PATCH_MIN`. */
export function checksTooLittle(version: string): boolean {
  return Number(/^3\.6\.(\d+)/.exec(version)?.[1]) < AUTH_PATCH_MIN;
}

/** Source: checkTxnReqsPermission of etcd 3.6.5. */
export function partCheckedByOldEtcd(txn: etcdserverpb.TxnRequest): etcdserverpb.TxnRequest {
  const checked = ({ request }: etcdserverpb.RequestOp): etcdserverpb.RequestOp[] => {
    if (request?.$case === "requestTxn") return [];
    if (request?.$case !== "requestPut") return [{ request }];
    return [{ request: { ...request, value: { ...request.value, prevKv: false, lease: 0n } } }];
  };
  return { ...txn, success: txn.success.flatMap(checked), failure: txn.failure.flatMap(checked) };
}
