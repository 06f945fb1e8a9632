export { type Access, Auth } from "./auth.ts";
export { Client } from "./client.ts";
export {
  ClientError,
  type ClientErrorCode,
  type ClientErrorDetails,
  type RefusalName,
} from "./client-error.ts";
export type {
  AuthOptions,
  CallOptions,
  ClientOptions,
  EndpointCallOptions,
  TlsCertificates,
  TlsOptions,
} from "./client-options.ts";
export { Cluster } from "./cluster.ts";
export { Election, type Leadership, type Proclamation } from "./concurrency/election.ts";
export type { Lock } from "./concurrency/lock.ts";
export type { SessionOptions } from "./concurrency/session.ts";
export {
  type ClaimBackupResponse,
  Diagnostics,
  type KeyHistoryResponse,
  type RevisionAtResponse,
  type RevisionTimesResponse,
  type SelfCheckResponse,
  type TrafficResponse,
  type UsageResponse,
} from "./diagnostics.ts";
export type { WriteOptions } from "./kv/fenced-txn.ts";
export type { FollowOptions, Listing, Revision } from "./kv/follow.ts";
export { Keyspace } from "./kv/keyspace.ts";
export { Kv } from "./kv/kv.ts";
export {
  type Bytes,
  type DeleteOptions,
  type GetOptions,
  type KeyRange,
  type PutOptions,
  readJson,
} from "./kv/ops.ts";
export type { PagesOptions } from "./kv/pages.ts";
export type { LeaseOptions, Transaction, TransactOptions } from "./kv/transact.ts";
export {
  type Answers,
  type CompareSign,
  type Comparison,
  compare,
  type DeleteOp,
  type GetOp,
  type Op,
  op,
  type PutOp,
  type Txn,
  type TxnOp,
  type TxnResult,
} from "./kv/txn.ts";
export { DELETE, type Updated, type Updater } from "./kv/update.ts";
export { Lease } from "./lease/lease.ts";
export { LeaseKeepAlive } from "./lease/lease-keep-alive.ts";
export { Maintenance, type SnapshotChunk, type SnapshotOptions } from "./maintenance.ts";
export type {
  AlarmMember,
  AlarmResponse,
  AuthResponse,
  AuthStatusResponse,
  CompactResponse,
  DefragmentResponse,
  DeleteResponse,
  DowngradeResponse,
  GetResponse,
  HashKvResponse,
  KeyValue,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
  Member,
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
  MoveLeaderResponse,
  Permission,
  PutResponse,
  Received,
  ResponseHeader,
  RoleGetResponse,
  RoleListResponse,
  StatusResponse,
  TxnResponse,
  UserGetResponse,
  UserListResponse,
  WatchEvent,
  WatchResponse,
} from "./responses.ts";
export type { Change, DeleteChange, PutChange } from "./watch/change.ts";
export type { WatchOptions } from "./watch/watch.ts";
export { Watcher } from "./watch/watcher.ts";
