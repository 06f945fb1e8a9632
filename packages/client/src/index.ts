export { type Access, Auth } from "./auth.js";
export { Client } from "./client.js";
export {
  ClientError,
  type ClientErrorCode,
  type ClientErrorDetails,
  type RefusalName,
} from "./client-error.js";
export type {
  AuthOptions,
  CallOptions,
  ClientOptions,
  EndpointCallOptions,
  TlsCertificates,
  TlsOptions,
} from "./client-options.js";
export { Cluster } from "./cluster.js";
export { Election, type Leadership, type Proclamation } from "./concurrency/election.js";
export type { Lock } from "./concurrency/lock.js";
export type { SessionOptions } from "./concurrency/session.js";
export {
  Diagnostics,
  type KeyHistoryResponse,
  type RevisionAtResponse,
  type RevisionTimesResponse,
  type TrafficResponse,
  type UsageResponse,
} from "./diagnostics.js";
export type { WriteOptions } from "./kv/fenced-txn.js";
export type { FollowOptions, Listing, Revision } from "./kv/follow.js";
export { Keyspace } from "./kv/keyspace.js";
export { Kv } from "./kv/kv.js";
export {
  type Bytes,
  type DeleteOptions,
  type GetOptions,
  type KeyRange,
  type PutOptions,
  readJson,
} from "./kv/ops.js";
export type { PagesOptions } from "./kv/pages.js";
export type { LeaseOptions, Transaction, TransactOptions } from "./kv/transact.js";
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
} from "./kv/txn.js";
export { DELETE, type Updated, type Updater } from "./kv/update.js";
export { Lease } from "./lease/lease.js";
export { LeaseKeepAlive } from "./lease/lease-keep-alive.js";
export { Maintenance, type SnapshotChunk, type SnapshotOptions } from "./maintenance.js";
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
} from "./responses.js";
export type { Change, DeleteChange, PutChange } from "./watch/change.js";
export type { WatchOptions } from "./watch/watch.js";
export { Watcher } from "./watch/watcher.js";
