import { type ApiErrorName, apiError, type authpb, type raftinternalpb } from "@kvorum/api";
import type { LogIndex } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import { type AuthInfo, ROOT } from "./auth-info.ts";
import type { AuthStore } from "./auth-store.ts";
import { RoleChanges } from "./role-changes.ts";
import type { IssuedToken } from "./tokens/tokens.ts";
import { UserChanges } from "./user-changes.ts";

type Request = raftinternalpb.InternalRaftRequest;

/** What applying an entry about users and roles gave. */
export type AuthApplied =
  | { readonly kind: "auth"; readonly result: "done" }
  | {
      readonly kind: "auth";
      readonly result: "status";
      readonly isEnabled: boolean;
      readonly revision: number;
    }
  | { readonly kind: "auth"; readonly result: "token"; readonly token: IssuedToken }
  /** Names of users, or of roles. */
  | { readonly kind: "auth"; readonly result: "names"; readonly names: readonly string[] }
  | {
      readonly kind: "auth";
      readonly result: "permissions";
      readonly permissions: readonly authpb.Permission[];
    };

const DONE: AuthApplied = { kind: "auth", result: "done" };

const READWRITE: authpb.Permission_Type = 2;

/** What the role "root" is shown to have. */
const ROOT_PERMISSION: authpb.Permission = {
  permType: READWRITE,
  key: new Uint8Array(0),
  rangeEnd: Buffer.from([0]),
};

/** Applies the entries that are about users and roles, and checks who proposed them. */
export class AuthApplier {
  readonly #auth: AuthStore;
  readonly #users: UserChanges;
  readonly #roles: RoleChanges;

  constructor(auth: AuthStore, logger: Logger) {
    this.#auth = auth;
    this.#users = new UserChanges(auth, logger);
    this.#roles = new RoleChanges(auth, logger);
  }

  /**
   * Returns undefined if the entry is not about users or roles.
   * @param who the proposer named in the entry
   * @param index the entry's log index
   * @throws ApiError if the request is refused; every member refuses it the same way
   */
  apply(request: Request, who: AuthInfo, index: LogIndex): AuthApplied | undefined {
    if (request.authenticate !== undefined) {
      return { kind: "auth", result: "token", token: this.#logIn(request.authenticate, index) };
    }
    if (request.authStatus !== undefined) {
      const { isEnabled, revision } = this.#auth;
      return { kind: "auth", result: "status", isEnabled, revision };
    }
    if (request.authUserGet !== undefined) return this.#getUser(request.authUserGet.name, who);
    if (request.authRoleGet !== undefined) return this.#getRole(request.authRoleGet.role, who);
    const action = this.#adminAction(request);
    if (action === undefined) return undefined;
    refuse(this.#auth.adminRefusal(who));
    return action();
  }

  /** The request in the entry, when it is one that only root may make. */
  #adminAction(request: Request): (() => AuthApplied) | undefined {
    if (request.authUserList !== undefined) {
      return () => namesOf(this.#auth.records.users());
    }
    if (request.authRoleList !== undefined) {
      return () => namesOf(this.#auth.records.roles());
    }
    const change = this.#change(request);
    if (change === undefined) return undefined;
    return () => {
      refuse(change());
      return DONE;
    };
  }

  #change(request: Request): (() => ApiErrorName | undefined) | undefined {
    const { authUserAdd, authUserDelete, authUserChangePassword } = request;
    const { authUserGrantRole, authUserRevokeRole, authRoleAdd, authRoleDelete } = request;
    const { authRoleGrantPermission, authRoleRevokePermission } = request;
    const users = this.#users;
    const roles = this.#roles;
    if (request.authEnable) return () => this.#auth.enable();
    if (request.authDisable) {
      return () => {
        this.#auth.disable();
        return undefined;
      };
    }
    if (authUserAdd) return () => users.add(authUserAdd);
    if (authUserDelete) return () => users.delete(authUserDelete);
    if (authUserChangePassword) return () => users.changePassword(authUserChangePassword);
    if (authUserGrantRole) return () => users.grantRole(authUserGrantRole);
    if (authUserRevokeRole) return () => users.revokeRole(authUserRevokeRole);
    if (authRoleAdd) return () => roles.add(authRoleAdd);
    if (authRoleDelete) return () => roles.delete(authRoleDelete);
    if (authRoleGrantPermission) return () => roles.grant(authRoleGrantPermission);
    if (authRoleRevokePermission) return () => roles.revoke(authRoleRevokePermission);
    return undefined;
  }

  /** The password was checked before the login was proposed. */
  #logIn(
    { name, simpleToken }: raftinternalpb.InternalAuthenticateRequest,
    index: LogIndex,
  ): IssuedToken {
    const { tokens, revision, isEnabled, records } = this.#auth;
    if (!isEnabled) throw apiError("authNotEnabled");
    const user = records.user(name);
    if (user === undefined || user.options?.noPassword) throw apiError("authFailed");
    // etcd puts in the token the last index whose effects it has saved: the previous entry's.
    return tokens.issue({ username: name, revision, prefix: simpleToken, index: index - 1 });
  }

  /** Users may look at themselves. */
  #getUser(name: string, who: AuthInfo): AuthApplied {
    if (name !== who.username) refuse(this.#auth.adminRefusal(who));
    const user = this.#auth.records.user(name);
    if (user === undefined) throw apiError("userNotFound");
    return { kind: "auth", result: "names", names: user.roles };
  }

  /** Users may look at their roles. */
  #getRole(name: string, who: AuthInfo): AuthApplied {
    if (!this.#auth.hasRole(who.username, name)) refuse(this.#auth.adminRefusal(who));
    const role = this.#auth.records.role(name);
    if (role === undefined) throw apiError("roleNotFound");
    const permissions = name === ROOT ? [ROOT_PERMISSION] : role.keyPermission;
    return { kind: "auth", result: "permissions", permissions };
  }
}

function namesOf(records: readonly { readonly name: Uint8Array }[]): AuthApplied {
  const names = records.map(({ name }) => Buffer.from(name).toString("utf8"));
  return { kind: "auth", result: "names", names };
}

export function refuse(refusal: ApiErrorName | undefined): void {
  if (refusal !== undefined) throw apiError(refusal);
}
