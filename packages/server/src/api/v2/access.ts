import type { etcdserverpb } from "@kvorum/api";
import type { MemberId, Waiter } from "@kvorum/base";
import type { Exchange } from "./exchange.ts";
import type { RequestCost } from "./request-cost.ts";

/** What the v2 API needs of a member: what any client of the v3 API can ask for. */
export interface V2Access {
  readonly memberId: MemberId;
  /** As hexadecimal digits. */
  readonly clusterId: string;
  readonly requestTimeoutMs: number;
  /** --max-txn-ops */
  readonly txnOpsMax: number;
  /** --max-request-bytes */
  readonly requestBytesMax: number;
  /** The revision to which the cluster has last jumped, as in a restore; 0 if it never has. */
  readonly lastJump: number;
  /** Whether the audit log records each transaction with its client. */
  readonly isAudited: boolean;
  /** The most that the keys under a prefix may take, by the quota and the limits file. */
  capacityOf(prefix: string): { readonly bytes: number; readonly keys: number };
  /** All of these reject with an ApiError. */
  range(request: Partial<etcdserverpb.RangeRequest>): Promise<etcdserverpb.RangeResponse>;
  /**
   * @param waiter once it is cancelled, the txn is dropped, unless a leader already has it
   * @param options.isRemoval it only removes nodes, so no prefix's limit may refuse it
   */
  txn(
    request: etcdserverpb.TxnRequest,
    waiter?: Waiter,
    options?: { readonly isRemoval: boolean },
  ): Promise<etcdserverpb.TxnResponse>;
  /** As this member knows them; `linearizable`: with every change that was acknowledged. */
  members(options?: { readonly linearizable: boolean }): Promise<readonly etcdserverpb.Member[]>;
  addMember(peerUrls: readonly string[]): Promise<etcdserverpb.Member>;
  removeMember(id: MemberId): Promise<void>;
  updateMember(id: MemberId, peerUrls: readonly string[]): Promise<void>;
  /**
   * Delivers the values put under a prefix, in order, starting at a revision.
   * @returns a promise that rejects with an ApiError on abort, or if the revisions are compacted
   */
  watchPuts(watch: PutWatch): Promise<void>;
  standing(): Standing;
  /** Reports a client's request to the diagnostics. */
  observe?(exchange: Exchange): V2Call;
}

/** One request of a client, as the diagnostics see it. */
export interface V2Call {
  /** Makes its writes in the client's name. */
  readonly access: V2Access;
  /** Waits for the client's rates. @throws ApiError tooManyRequests */
  admit(cost: () => RequestCost): Promise<void> | undefined;
  /** @throws ApiError if the client may not have another watch */
  admitWatch(): void;
  sent(status: number, bytes: number): void;
  /** The request has become a watch, which lasts until `watchEnded`. */
  watches(): void;
  watchEnded(): void;
  /** Ends the call, unless it is a watch. */
  served(): void;
}

export interface PutWatch {
  readonly prefix: string;
  readonly startRevision: number;
  /** Its reason is an ApiError. */
  readonly signal: AbortSignal;
  readonly take: (value: Uint8Array) => void;
}

export interface Standing {
  /** 0n: none is known. */
  readonly leader: MemberId;
  readonly term: number;
  readonly committedIndex: number;
  /** With v3 authentication on, the v2 API is disabled: it can't tell users apart. */
  readonly isAuthEnabled: boolean;
}
