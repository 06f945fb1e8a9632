export { type Access, Auth } from "./auth.js";
export type { Change, DeleteChange, PutChange } from "./change.js";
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
export { Election, type Leadership, type Proclamation } from "./election.js";
export { Keyspace } from "./keyspace.js";
export { Kv, readJson } from "./kv.js";
export { Lease } from "./lease.js";
export { LeaseKeepAlive } from "./lease-keep-alive.js";
export type { Lock } from "./lock.js";
export { Maintenance, type SnapshotChunk } from "./maintenance.js";
export type { Bytes, DeleteOptions, GetOptions, KeyRange, PutOptions } from "./ops.js";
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
export type { SessionOptions } from "./session.js";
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
} from "./txn.js";
export type { WatchOptions } from "./watch.js";
export { Watcher } from "./watcher.js";
