import { etcdserverpb } from "@kvorum/api";
import type { ApiAccess, Asker } from "./cluster-access.js";

/** What the asked member says of itself. @throws ApiError */
export function statusOf(api: ApiAccess, asker: Asker): Promise<etcdserverpb.StatusResponse> {
  const path = "/etcdserverpb.Maintenance/Status";
  return api.ask(asker, path, new Uint8Array(0), etcdserverpb.StatusResponse);
}

/** Which member it is that answers there. @throws ApiError */
export async function memberIdOf(api: ApiAccess, asker: Asker): Promise<bigint> {
  return (await statusOf(api, asker)).header?.memberId ?? 0n;
}
