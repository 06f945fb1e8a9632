import { authpb, raftinternalpb } from "@kvorum/api";
import { recordingLogger } from "../shared/observe/testing/recording-logger.ts";
import { AuthApplier } from "../state-machine/auth/auth-applier.ts";
import { NOBODY } from "../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../state-machine/auth/auth-store.ts";

const { InternalRaftRequest } = raftinternalpb;

/**
 * Turns authentication on, with root and with ann, who may read the keys of ["a", "c") and write none.
 * Their tokens are "root.1" and "ann.1".
 */
export function enableUsers(auth: AuthStore): void {
  const applier = new AuthApplier(auth, recordingLogger());
  const apply = (request: Parameters<typeof InternalRaftRequest.fromPartial>[0]) =>
    applier.apply(InternalRaftRequest.fromPartial(request), NOBODY, 1);
  for (const name of ["root", "ann"]) {
    apply({ authUserAdd: { name, options: { noPassword: true } } });
    apply({ authRoleAdd: { name } });
    apply({ authUserGrantRole: { user: name, role: name } });
    auth.tokens.issue({ username: name, prefix: name, index: 1, revision: 0 });
  }
  const range = { key: Buffer.from("a"), rangeEnd: Buffer.from("c") };
  const perm = { permType: authpb.Permission_Type.READ, ...range };
  apply({ authRoleGrantPermission: { name: "ann", perm } });
  auth.enable();
}
