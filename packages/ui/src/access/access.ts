import { Code, callErrorOf } from "../api/call-error.ts";
import type { Gateway } from "../api/gateway.ts";
import type { Permission } from "../api/messages.ts";
import type { KeyRange } from "../api/store.ts";
import { mergeRanges, rangeOfPermission } from "./permission-range.ts";

export interface User {
  readonly name: string;
  readonly roles: readonly string[];
}

export interface Role {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

export interface Directory {
  /** Whether all users are here, or only who asks. */
  readonly isWhole: boolean;
  readonly users: readonly User[];
  readonly roles: readonly Role[];
}

/** Users, roles and permissions, as far as the current user may see them. */
export class Access {
  readonly #gateway: Gateway;

  constructor(gateway: Gateway) {
    this.#gateway = gateway;
  }

  /** @param me the current user, if known; users other than root see only themselves */
  async read(me: string | undefined, signal?: AbortSignal): Promise<Directory> {
    const options = signal === undefined ? {} : { signal };
    try {
      const [{ users = [] }, { roles = [] }] = await Promise.all([
        this.#gateway.call<{ users?: string[] }>("auth/user/list", {}, options),
        this.#gateway.call<{ roles?: string[] }>("auth/role/list", {}, options),
      ]);
      return {
        isWhole: true,
        users: await Promise.all(users.map((name) => this.#user(name))),
        roles: await Promise.all(roles.map((name) => this.#role(name))),
      };
    } catch (error) {
      if (me === undefined || callErrorOf(error).code !== Code.permissionDenied) throw error;
    }
    const user = await this.#user(me);
    const roles = await Promise.all(user.roles.map((name) => this.#role(name)));
    return { isWhole: false, users: [user], roles };
  }

  /** What the user may read; undefined: everything. */
  async readable(me: string): Promise<readonly KeyRange[] | undefined> {
    const { roles } = await this.#user(me);
    if (roles.includes("root")) return undefined;
    const permissions = (await Promise.all(roles.map((name) => this.#role(name)))).flatMap(
      (role) => role.permissions,
    );
    return mergeRanges(
      permissions.filter(({ permType }) => permType !== "WRITE").map(rangeOfPermission),
    );
  }

  /** A change of users or roles: `user/add`. */
  async change(path: string, request: object): Promise<void> {
    await this.#gateway.call(`auth/${path}`, request);
  }

  async #user(name: string): Promise<User> {
    const { roles = [] } = await this.#gateway.call<{ roles?: string[] }>("auth/user/get", {
      name,
    });
    return { name, roles };
  }

  async #role(name: string): Promise<Role> {
    const response = await this.#gateway.call<{ perm?: Permission[] }>("auth/role/get", {
      role: name,
    });
    return { name, permissions: response.perm ?? [] };
  }
}
