/**
 * The messages of etcd's JSON API that the web console uses, with their wire names. Bytes are
 * base64, 64-bit integers are decimal strings, and fields with zero values are omitted.
 */
export interface Header {
  readonly cluster_id?: string;
  readonly member_id?: string;
  readonly revision?: string;
  readonly raft_term?: string;
}

export interface WireKeyValue {
  readonly key?: string;
  readonly value?: string;
  readonly create_revision?: string;
  readonly mod_revision?: string;
  readonly version?: string;
  readonly lease?: string;
}

export interface RangeRequest {
  readonly key: string;
  readonly range_end?: string;
  readonly limit?: string;
  readonly revision?: string;
  readonly keys_only?: boolean;
  readonly count_only?: boolean;
}

export interface RangeResponse {
  readonly header?: Header;
  readonly kvs?: readonly WireKeyValue[];
  readonly more?: boolean;
  readonly count?: string;
}

export interface Compare {
  readonly key: string;
  readonly target: "MOD" | "CREATE";
  readonly result: "EQUAL";
  readonly mod_revision?: string;
  readonly create_revision?: string;
}

export interface RequestOp {
  readonly request_range?: RangeRequest;
  readonly request_put?: {
    readonly key: string;
    readonly value: string;
    readonly lease?: string;
    readonly ignore_lease?: boolean;
  };
  readonly request_delete_range?: { readonly key: string; readonly range_end?: string };
}

export interface TxnRequest {
  readonly compare?: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure?: readonly RequestOp[];
}

export interface TxnResponse {
  readonly header?: Header;
  readonly succeeded?: boolean;
  readonly responses?: readonly {
    readonly response_range?: RangeResponse;
    readonly response_delete_range?: { readonly deleted?: string };
  }[];
}

export interface WatchCreateRequest {
  readonly key: string;
  readonly range_end: string;
  readonly start_revision?: string;
  readonly prev_kv?: boolean;
  readonly progress_notify?: boolean;
}

export interface WatchResponse {
  readonly header?: Header;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly cancel_reason?: string;
  readonly compact_revision?: string;
  readonly events?: readonly {
    /** Left out: a put. */
    readonly type?: "PUT" | "DELETE";
    readonly kv?: WireKeyValue;
    readonly prev_kv?: WireKeyValue;
  }[];
}

export interface LeaseTimeToLiveResponse {
  /** Seconds; -1 when the lease is over. */
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

export interface Permission {
  /** Left out: READ. */
  readonly permType?: "READ" | "WRITE" | "READWRITE";
  readonly key?: string;
  readonly range_end?: string;
}
