import { type JsonMethod, JsonMethods } from "@kvorum/api";
import { assert } from "@kvorum/base";
import type { Method, MethodTable } from "@kvorum/grpc";

/** Where a request for a path goes. */
export interface Route {
  readonly json: JsonMethod;
  readonly method: Method;
}

/** Service -> paths under /v3/ -> method. Source: the google.api.http options of etcd's services. */
const PATHS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "etcdserverpb.KV": {
    "kv/range": "Range",
    "kv/put": "Put",
    "kv/deleterange": "DeleteRange",
    "kv/txn": "Txn",
    "kv/compaction": "Compact",
  },
  "etcdserverpb.Watch": { watch: "Watch" },
  "etcdserverpb.Lease": {
    "lease/grant": "LeaseGrant",
    "lease/revoke": "LeaseRevoke",
    "kv/lease/revoke": "LeaseRevoke",
    "lease/keepalive": "LeaseKeepAlive",
    "lease/timetolive": "LeaseTimeToLive",
    "kv/lease/timetolive": "LeaseTimeToLive",
    "lease/leases": "LeaseLeases",
    "kv/lease/leases": "LeaseLeases",
  },
  "etcdserverpb.Cluster": {
    "cluster/member/add": "MemberAdd",
    "cluster/member/remove": "MemberRemove",
    "cluster/member/update": "MemberUpdate",
    "cluster/member/list": "MemberList",
    "cluster/member/promote": "MemberPromote",
  },
  "etcdserverpb.Maintenance": {
    "maintenance/alarm": "Alarm",
    "maintenance/status": "Status",
    "maintenance/defragment": "Defragment",
    "maintenance/hash": "Hash",
    "maintenance/hashkv": "HashKV",
    "maintenance/snapshot": "Snapshot",
    "maintenance/transfer-leadership": "MoveLeader",
    "maintenance/downgrade": "Downgrade",
  },
  "etcdserverpb.Auth": {
    "auth/enable": "AuthEnable",
    "auth/disable": "AuthDisable",
    "auth/status": "AuthStatus",
    "auth/authenticate": "Authenticate",
    "auth/user/add": "UserAdd",
    "auth/user/get": "UserGet",
    "auth/user/list": "UserList",
    "auth/user/delete": "UserDelete",
    "auth/user/changepw": "UserChangePassword",
    "auth/user/grant": "UserGrantRole",
    "auth/user/revoke": "UserRevokeRole",
    "auth/role/add": "RoleAdd",
    "auth/role/get": "RoleGet",
    "auth/role/list": "RoleList",
    "auth/role/delete": "RoleDelete",
    "auth/role/grant": "RoleGrantPermission",
    "auth/role/revoke": "RoleRevokePermission",
  },
  "v3electionpb.Election": {
    "election/campaign": "Campaign",
    "election/proclaim": "Proclaim",
    "election/leader": "Leader",
    "election/observe": "Observe",
    "election/resign": "Resign",
  },
  "v3lockpb.Lock": { "lock/lock": "Lock", "lock/unlock": "Unlock" },
  "kvorumpb.Diagnostics": {
    "diagnostics/usage": "Usage",
    "diagnostics/traffic": "Traffic",
    "diagnostics/keyhistory": "KeyHistory",
    "diagnostics/revisiontimes": "RevisionTimes",
    "diagnostics/revisionat": "RevisionAt",
    "diagnostics/engine": "Engine",
    "diagnostics/selfcheck": "SelfCheck",
    "diagnostics/claimbackup": "ClaimBackup",
  },
};

/** Path -> route, of the methods that `methods` has. */
export function createRoutes(methods: MethodTable): ReadonlyMap<string, Route> {
  const schema = new JsonMethods();
  const routes = new Map<string, Route>();
  for (const [service, paths] of Object.entries(PATHS)) {
    for (const [path, name] of Object.entries(paths)) {
      const method = methods.get(`/${service}/${name}`);
      if (method === undefined) continue;
      const json = schema.method(`/${service}/${name}`);
      const isStream = json.takesStream || json.givesStream;
      assert(isStream === (method.kind === "stream"), `${json.path} has another kind`);
      routes.set(`/v3/${path}`, { json, method });
    }
  }
  return routes;
}
