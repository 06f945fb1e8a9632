import type { authpb } from "@kvorum/api";
import type { AuthRecords } from "./auth-records.ts";
import { RangePermissions } from "./range-permissions.ts";

interface Known {
  /** The auth revision at which `roles` were last found unchanged. */
  readonly revision: number;
  readonly roles: readonly (authpb.Role | undefined)[];
  readonly permissions: RangePermissions;
}

/**
 * Caches each user's permissions, merged from their roles. Merging takes a millisecond for a
 * thousand permissions, too long to repeat for all users after every change. A change replaces the
 * objects of the users and roles that it affects, so a result built from the same objects is still
 * valid.
 */
export class PermissionCache {
  readonly #records: AuthRecords;
  readonly #known = new WeakMap<authpb.User, Known>();
  /** By the names of the roles, for the users who have the same ones. */
  #shared = { revision: 0, byRoles: new Map<string, RangePermissions>() };

  constructor(records: AuthRecords) {
    this.#records = records;
  }

  /** @param user as the records have it now */
  of(user: authpb.User): RangePermissions {
    const { revision } = this.#records;
    const known = this.#known.get(user);
    if (known?.revision === revision) return known.permissions;
    const roles = user.roles.map((name) => this.#records.role(name));
    const holds = known?.roles.every((role, i) => role === roles[i]);
    const permissions = holds ? known!.permissions : this.#sumOf(user.roles, roles);
    this.#known.set(user, { revision, roles, permissions });
    return permissions;
  }

  #sumOf(names: readonly string[], roles: Known["roles"]): RangePermissions {
    const { revision } = this.#records;
    if (this.#shared.revision !== revision) this.#shared = { revision, byRoles: new Map() };
    const key = JSON.stringify(names);
    return this.#shared.byRoles.getOrInsertComputed(
      key,
      () => new RangePermissions(roles.flatMap((role) => role?.keyPermission ?? [])),
    );
  }
}
