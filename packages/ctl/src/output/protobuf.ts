import { etcdserverpb } from "@kvorum/api";
import type { AuthResponse, GetResponse } from "@kvorum/client";
import type { Formatter, Printer } from "./formatter.ts";

/** `-w protobuf`: the response as it came over the wire. */
export const protobuf: Formatter = {
  get: printGet,
  put: (response, printer) => print(etcdserverpb.PutResponse, response, printer),
  delete: (response, printer) => print(etcdserverpb.DeleteRangeResponse, response, printer),
  txn: (response, printer) => print(etcdserverpb.TxnResponse, response, printer),
  watch: (response, printer) => print(etcdserverpb.WatchResponse, response, printer),
  memberList: (response, printer) => print(etcdserverpb.MemberListResponse, response, printer),
  memberAdd: (response, printer) => print(etcdserverpb.MemberAddResponse, response, printer),
  memberRemove: ({ response }, printer) =>
    print(etcdserverpb.MemberRemoveResponse, response, printer),
  memberUpdate: ({ response }, printer) =>
    print(etcdserverpb.MemberUpdateResponse, response, printer),
  memberPromote: ({ response }, printer) =>
    print(etcdserverpb.MemberPromoteResponse, response, printer),
  downgrade: ({ response }, printer) => print(etcdserverpb.DowngradeResponse, response, printer),
  alarm: (response, printer) => print(etcdserverpb.AlarmResponse, response, printer),
  authStatus: (response, printer) => print(etcdserverpb.AuthStatusResponse, response, printer),
  userAdd: printAuth,
  userDelete: printAuth,
  userGet: ({ response }, printer) => print(etcdserverpb.AuthUserGetResponse, response, printer),
  userList: (response, printer) => print(etcdserverpb.AuthUserListResponse, response, printer),
  userPasswd: (response, printer) => printAuth({ response }, printer),
  userGrantRole: printAuth,
  userRevokeRole: printAuth,
  roleAdd: printAuth,
  roleDelete: printAuth,
  roleGet: ({ response }, printer) => print(etcdserverpb.AuthRoleGetResponse, response, printer),
  roleList: (response, printer) => print(etcdserverpb.AuthRoleListResponse, response, printer),
  roleGrantPermission: printAuth,
  roleRevokePermission: printAuth,
};

/** Pairs that are encoded together. */
const CHUNK_PAIRS = 100;

/**
 * Encodes the fields in their order, a chunk at a time, so that a long response is not copied whole.
 * Parts of a message, one after another, are that message.
 */
function printGet({ header, kvs, more, count }: GetResponse, { out }: Printer): void {
  const { RangeResponse } = etcdserverpb;
  const empty = RangeResponse.create();
  const writer = RangeResponse.encode({ ...empty, header });
  for (let at = 0; at < kvs.length; at += CHUNK_PAIRS) {
    const chunk = { ...empty, kvs: kvs.slice(at, at + CHUNK_PAIRS) };
    out.write(RangeResponse.encode(chunk, writer).finish());
  }
  out.write(RangeResponse.encode({ ...empty, more, count }, writer).finish());
}

/** The responses to changes of users and roles are all alike. */
function printAuth({ response }: { readonly response: AuthResponse }, printer: Printer): void {
  print(etcdserverpb.AuthEnableResponse, response, printer);
}

function print<T>(
  codec: { encode(message: T): { finish(): Uint8Array } },
  message: T,
  { out }: Printer,
): void {
  out.write(codec.encode(message).finish());
}
