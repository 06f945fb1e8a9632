// What an audit line says about a request and its response. Every field is named here, so a value,
// a password or a token can't get into a line by accident.
import { isUtf8 } from "node:buffer";
import {
  authpb,
  type DecodableType,
  decodeDeleteRangeRequest,
  decodeMessage,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  kvorumpb,
  etcdserverpb as pb,
  type RawResponse,
  v3electionpb,
  v3lockpb,
  WireError,
} from "@kvorum/api";
import { asBuffer, hexId, latin1ToBytes, prefixEnd } from "@kvorum/base";
import type { AppliedResponse } from "../../../state-machine/apply/applied-response.ts";

/** JSON leaves out a field that is undefined. */
export type Fields = Record<string, unknown>;

/** Adds the request's fields to a line. A request that can't be decoded has none. */
export function requestFields(
  line: Fields,
  method: string,
  request: Buffer,
  response: AppliedResponse | undefined,
): void {
  try {
    Object.assign(line, DESCRIBERS.get(method)?.(request, response));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
}

export function responseFields(line: Fields, response: AppliedResponse): void {
  if (response.kind === "txn") line.succeeded = response.succeeded;
  if (response.kind === "deleteRange") line.deleted = response.deleted;
  if (response.kind === "leaseGrant") {
    line.lease = leaseText(response.id);
    line.ttl = response.ttl;
  }
  if (response.kind === "leaseRevoke") {
    line.keys = response.firstKeys.map((key) => rangeFields("delete", { key: latin1ToBytes(key) }));
    line.deleted = response.deleted;
  }
  if ("revision" in response && response.kind !== "auth") line.revision = response.revision;
}

/** One element of a line's `keys`. Bytes that are not UTF-8 go into a field that ends in `_base64`. */
export function rangeFields(
  op: string,
  { key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array },
): Fields {
  const fields: Fields = { op };
  if (isUtf8(key)) fields.key = asBuffer(key).toString();
  else fields.key_base64 = asBuffer(key).toString("base64");
  if (rangeEnd === undefined || rangeEnd.length === 0) return fields;
  if (isUtf8(rangeEnd)) fields.range_end = asBuffer(rangeEnd).toString();
  else fields.range_end_base64 = asBuffer(rangeEnd).toString("base64");
  return fields;
}

/** As `lease grant` prints it. */
export function leaseText(id: bigint): string {
  return hexId(id).padStart(16, "0");
}

function putFields(put: pb.PutRequest): Fields {
  const fields = rangeFields("put", put);
  if (put.lease !== 0n) fields.lease = leaseText(put.lease);
  return fields;
}

/** The writes of the branch that a transaction took. If that is unknown, all its operations. */
function txnKeys(txn: pb.TxnRequest, response: RawResponse | undefined): Fields[] {
  const taken = response?.kind === "txn" ? response : undefined;
  const branch = taken?.succeeded ? txn.success : txn.failure;
  const writes = branch.filter(({ request }) => request?.$case !== "requestRange");
  const ops = taken === undefined ? [...txn.success, ...txn.failure] : writes;
  // Ranges are left out on both sides: a response that nobody waits for has none.
  const responses = taken?.responses.filter(({ kind }) => kind !== "range") ?? [];
  return ops.flatMap(({ request }, i): Fields[] => {
    const result = responses[i];
    switch (request?.$case) {
      case "requestPut":
        return [putFields(request.value)];
      case "requestDeleteRange": {
        const deleted = result?.kind === "deleteRange" ? result.deleted : undefined;
        return [{ ...rangeFields("delete", request.value), deleted }];
      }
      case "requestRange":
        return [rangeFields("get", request.value)];
      case "requestTxn":
        return txnKeys(request.value, result);
      default:
        return [];
    }
  });
}

/** The keys that a transaction compares, at any depth. One of them may be why it was refused. */
function comparedKeys({ compare, success, failure }: pb.TxnRequest): Fields[] {
  const nested = [...success, ...failure].flatMap(({ request }) =>
    request?.$case === "requestTxn" ? comparedKeys(request.value) : [],
  );
  return [...compare.map((one) => rangeFields("compare", one)), ...nested];
}

function txnFields(request: Buffer, response: AppliedResponse | undefined): Fields {
  const txn = decodeTxnRequest(request);
  if (response?.kind === "txn") return { keys: txnKeys(txn, response) };
  const compared = comparedKeys(txn);
  return { keys: txnKeys(txn, undefined), compared: compared.length > 0 ? compared : undefined };
}

/** As in a range request, "\0" stands for the first key and for no end. */
function usageFields({ prefix }: kvorumpb.UsageRequest): Fields {
  const key = prefix.length > 0 ? prefix : Uint8Array.of(0);
  return { keys: [rangeFields("usage", { key, rangeEnd: prefixEnd(prefix) })] };
}

type Describer = (request: Buffer, response: AppliedResponse | undefined) => Fields;

function decoded<Request>(type: DecodableType<Request>, pick: (request: Request) => Fields) {
  return (request: Buffer) => pick(decodeMessage(type, request));
}

function enumName(names: Readonly<Record<string, number | string>>, value: number): string {
  return Object.keys(names).find((name) => names[name] === value) ?? String(value);
}

const get: Describer = (request) => ({ keys: [rangeFields("get", decodeRangeRequest(request))] });
const oneKey = (op: string, key: Uint8Array | undefined) =>
  key && { keys: [rangeFields(op, { key })] };
const v2 =
  (op: string): Describer =>
  (request) => ({ ...oneKey(op, decodeRangeRequest(request).key) });
const targetUser = ({ name }: { readonly name: string }) => ({ target_user: name });
const member = ({ ID }: { readonly ID: bigint }) => ({ member: hexId(ID) });
const lease = ({ ID }: { readonly ID: bigint }) => ({
  lease: ID === 0n ? undefined : leaseText(ID),
});
const election = ({ name }: { readonly name: Uint8Array }) => ({ ...oneKey("election", name) });
const leader = (request: { readonly leader: v3electionpb.LeaderKey | undefined }) => ({
  ...oneKey("election", request.leader?.key),
});

// biome-ignore format: one method a line
const DESCRIBERS = new Map<string, Describer>([
  ["KV/Range", get],
  ["KV/RangeStream", get],
  ["KV/Put", (request) => ({ keys: [putFields(decodePutRequest(request))] })],
  ["KV/DeleteRange", (request) => ({ keys: [rangeFields("delete", decodeDeleteRangeRequest(request))] })],
  ["KV/Txn", txnFields],
  ["KV/Compact", decoded(pb.CompactionRequest, (r) => ({ compact_revision: r.revision }))],
  ["Diagnostics/KeyHistory", decoded(kvorumpb.KeyHistoryRequest, (r) => ({ ...oneKey("history", r.key) }))],
  ["Diagnostics/Usage", decoded(kvorumpb.UsageRequest, usageFields)],
  ["Lease/LeaseGrant", decoded(pb.LeaseGrantRequest, (r) => ({ ...lease(r), ttl: r.TTL }))],
  ["Lease/LeaseRevoke", decoded(pb.LeaseRevokeRequest, lease)],
  ["Lease/LeaseTimeToLive", decoded(pb.LeaseTimeToLiveRequest, lease)],
  ["Lock/Lock", decoded(v3lockpb.LockRequest, (r) => ({ ...oneKey("lock", r.name) }))],
  ["Lock/Unlock", decoded(v3lockpb.UnlockRequest, (r) => ({ ...oneKey("delete", r.key) }))],
  ["Election/Campaign", decoded(v3electionpb.CampaignRequest, election)],
  ["Election/Leader", decoded(v3electionpb.LeaderRequest, election)],
  ["Election/Observe", decoded(v3electionpb.LeaderRequest, election)],
  ["Election/Proclaim", decoded(v3electionpb.ProclaimRequest, leader)],
  ["Election/Resign", decoded(v3electionpb.ResignRequest, leader)],
  ["v2/GET", v2("get")],
  ["v2/HEAD", v2("get")],
  ["v2/PUT", v2("put")],
  ["v2/POST", v2("put")],
  ["v2/DELETE", v2("delete")],
  ["Cluster/MemberAdd", decoded(pb.MemberAddRequest, (r) => ({ peer_urls: r.peerURLs, learner: r.isLearner }))],
  ["Cluster/MemberUpdate", decoded(pb.MemberUpdateRequest, (r) => ({ ...member(r), peer_urls: r.peerURLs }))],
  ["Cluster/MemberRemove", decoded(pb.MemberRemoveRequest, member)],
  ["Cluster/MemberPromote", decoded(pb.MemberPromoteRequest, member)],
  ["Maintenance/MoveLeader", decoded(pb.MoveLeaderRequest, (r) => member({ ID: r.targetID }))],
  ["Maintenance/Alarm", decoded(pb.AlarmRequest, (r) => ({ action: enumName(pb.AlarmRequest_AlarmAction, r.action), alarm: enumName(pb.AlarmType, r.alarm), ...member({ ID: r.memberID }) }))],
  ["Maintenance/Downgrade", decoded(pb.DowngradeRequest, (r) => ({ action: enumName(pb.DowngradeRequest_DowngradeAction, r.action), version: r.version }))],
  ["Auth/Authenticate", decoded(pb.AuthenticateRequest, targetUser)],
  ["Auth/UserAdd", decoded(pb.AuthUserAddRequest, targetUser)],
  ["Auth/UserGet", decoded(pb.AuthUserGetRequest, targetUser)],
  ["Auth/UserDelete", decoded(pb.AuthUserDeleteRequest, targetUser)],
  ["Auth/UserChangePassword", decoded(pb.AuthUserChangePasswordRequest, targetUser)],
  ["Auth/UserGrantRole", decoded(pb.AuthUserGrantRoleRequest, (r) => ({ target_user: r.user, role: r.role }))],
  ["Auth/UserRevokeRole", decoded(pb.AuthUserRevokeRoleRequest, (r) => ({ ...targetUser(r), role: r.role }))],
  ["Auth/RoleAdd", decoded(pb.AuthRoleAddRequest, (r) => ({ role: r.name }))],
  ["Auth/RoleGet", decoded(pb.AuthRoleGetRequest, (r) => ({ role: r.role }))],
  ["Auth/RoleDelete", decoded(pb.AuthRoleDeleteRequest, (r) => ({ role: r.role }))],
  ["Auth/RoleGrantPermission", decoded(pb.AuthRoleGrantPermissionRequest, ({ name, perm }) => ({ role: name, keys: perm && [rangeFields(`grant ${enumName(authpb.Permission_Type, perm.permType)}`, perm)] }))],
  ["Auth/RoleRevokePermission", decoded(pb.AuthRoleRevokePermissionRequest, (r) => ({ role: r.role, keys: [rangeFields("revoke", r)] }))],
]);
