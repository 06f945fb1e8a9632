import { ApiError, apiErrorName, encodeMessage, etcdserverpb } from "@kvorum/api";
import { rethrowInvariant, utf8 } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import type { Asker, ClusterAccess } from "./cluster-access.js";

/** Errors that only a cluster with authentication enabled returns. */
const REFUSALS_OF_USERS = new Set(["userEmpty", "permissionDenied", "invalidAuthToken"]);

/** Whether authentication is enabled; null if that can't be determined. */
export async function readAuthState(cluster: ClusterAccess, asker: Asker): Promise<boolean | null> {
  const { AuthStatusRequest, AuthStatusResponse, RangeRequest, RangeResponse } = etcdserverpb;
  try {
    const request = encodeMessage(AuthStatusRequest, {});
    const path = "/etcdserverpb.Auth/AuthStatus";
    return (await cluster.ask(asker, path, request, AuthStatusResponse)).enabled;
  } catch (error) {
    rethrowInvariant(error);
    if (!(error instanceof ApiError)) throw error;
    if (error.code !== Status.UNIMPLEMENTED) return isOfUsers(error) || null;
  }
  // etcd before 3.5 has no AuthStatus, so try an anonymous read: it is refused if auth is on.
  const empty = RangeRequest.decode(new Uint8Array(0));
  const request = encodeMessage(RangeRequest, { ...empty, key: utf8("health") });
  const nobody = { get: () => "", getAll: () => [""] };
  try {
    const path = "/etcdserverpb.KV/Range";
    await cluster.ask({ ...asker, metadata: nobody }, path, request, RangeResponse);
    return false;
  } catch (error) {
    rethrowInvariant(error);
    return isOfUsers(error) || null;
  }
}

function isOfUsers(error: unknown): boolean {
  const name = error instanceof ApiError ? apiErrorName(error.message) : undefined;
  return name !== undefined && REFUSALS_OF_USERS.has(name);
}
