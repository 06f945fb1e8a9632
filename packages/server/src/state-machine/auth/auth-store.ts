import type { ApiErrorName, authpb } from "@kvorum/api";
import { utf8Text } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import { type AuthInfo, NOBODY, ROOT } from "./auth-info.ts";
import { AuthRecords, type RecordStore } from "./auth-records.ts";
import { PermissionCache } from "./permission-cache.ts";
import type { KeyInterval } from "./permission-tree.ts";
import type { Access } from "./range-permissions.ts";
import type { Tokens, Waiter } from "./tokens/tokens.ts";

/**
 * Users, roles and permission checks. This state is replicated, and only applied entries change it.
 * The tokens are this member's own. A check returns the refusal, or undefined. The counterpart of
 * etcd's authStore.
 *
 * While authentication is off every check allows everything, so a hot path needs to ask `isEnabled`
 * only.
 */
export class AuthStore {
  readonly tokens: Tokens;
  readonly #logger: Logger;
  /**
   * The revision at which each user got their password. The records don't hold it, so for a
   * password that was read from a store, it is the revision of that store.
   */
  readonly #passwordRevisions = new Map<string, number>();
  readonly #listeners: (() => void)[] = [];
  #permissions: PermissionCache;
  #records: AuthRecords;
  #isEnabled: boolean;

  private constructor(records: AuthRecords, options: AuthStoreOptions) {
    this.#records = records;
    this.#permissions = new PermissionCache(records);
    this.#isEnabled = records.isEnabled;
    this.#logger = options.logger;
    this.tokens = options.tokens;
    for (const { name } of records.users()) {
      this.#passwordRevisions.set(utf8Text(name), records.revision);
    }
  }

  /** Reads what `store` holds, and writes changes to it from now on. */
  static async open(store: RecordStore, options: AuthStoreOptions): Promise<AuthStore> {
    return new AuthStore(await AuthRecords.read(store), options);
  }

  /** Reads another store, and returns a function that switches to it. */
  async prepare(store: RecordStore): Promise<() => void> {
    const records = await AuthRecords.read(store);
    return () => {
      this.#forgetOutdated(records);
      this.#take(records);
    };
  }

  /** Whether requests need a user. */
  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** Moves with each change of users, roles or permissions, and when authentication is turned off. */
  get revision(): number {
    return this.#records.revision;
  }

  /** For making changes; call `changed` after each. */
  get records(): AuthRecords {
    return this.#records;
  }

  /** Something was changed in the records: the revision moves on. */
  changed(): void {
    this.#records.bumpRevision();
    this.#notify();
  }

  /** Replaces `changed` when a user was added, deleted or given a password. Ends their logins. */
  passwordChanged(username: string): void {
    this.#records.bumpRevision();
    this.#endLogins(username, this.#records);
    this.#notify();
  }

  /**
   * Calls `listener` when authentication is turned on, and after each change while it is on. The
   * call comes before the next entry is applied, and before watchers see a leader's snapshot.
   */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  enable(): ApiErrorName | undefined {
    if (this.#isEnabled) {
      this.#logger.info("authentication is already enabled; ignored auth enable request");
      return undefined;
    }
    const root = this.#records.user(ROOT);
    if (root === undefined) return "rootUserMissing";
    if (!hasRootRole(root)) return "rootRoleMissing";
    this.#records.setEnabled(true);
    this.#take(this.#records);
    this.#logger.info("enabled authentication");
    return undefined;
  }

  disable(): void {
    if (!this.#isEnabled) return;
    this.#records.setEnabled(false);
    this.#isEnabled = false;
    this.changed();
    this.tokens.forgetAll();
    this.#logger.info("disabled authentication");
  }

  /** Whom a token that a client sent stands for; undefined: nobody. */
  holderOf(given: string, waiter: Waiter): AuthInfo | undefined | Promise<AuthInfo | undefined> {
    if (!this.#isEnabled) return undefined;
    return this.tokens.holder(bareToken(given), () => this.revision, waiter);
  }

  /** The user of a token that a client sent, for logs. It is no proof of permission. */
  nameOf(given: string): string | undefined {
    return this.tokens.nameOf?.(bareToken(given));
  }

  /** Whether a token that a client sent names a login that this member has yet to apply. */
  isAhead(given: string): boolean {
    return this.tokens.isAhead?.(bareToken(given)) === true;
  }

  /**
   * Refuses a login from before its user was deleted or got a new password. A login at a revision
   * that this member has yet to apply passes.
   */
  loginRefusal({ username, revision }: AuthInfo): ApiErrorName | undefined {
    if (revision >= this.revision) return undefined;
    const isCurrent = revision >= (this.#passwordRevisions.get(username) ?? this.revision);
    return isCurrent ? undefined : "authOldRevision";
  }

  /** Why `who` may not do what is left to users with the role "root". */
  adminRefusal(who: AuthInfo = NOBODY): ApiErrorName | undefined {
    if (!this.#isEnabled) return undefined;
    if (who.username === "") return "userEmpty";
    const user = this.#records.user(who.username);
    if (user === undefined) return "userNotFound";
    return hasRootRole(user) ? undefined : "permissionDenied";
  }

  /** Refuses an anonymous request that any user could make. `who` is undefined if anonymous. */
  anonymousRefusal(who: AuthInfo | undefined): ApiErrorName | undefined {
    return this.#isEnabled && who === undefined ? "userEmpty" : undefined;
  }

  /** Why `who` may not access `key`, or all keys of [key, rangeEnd) when `rangeEnd` isn't empty. */
  accessRefusal(
    who: AuthInfo,
    access: Access,
    range: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
  ): ApiErrorName | undefined {
    if (!this.#isEnabled) return undefined;
    if (who.revision === 0) return "userEmpty";
    if (who.revision < this.revision) return "authOldRevision";
    const user = this.#records.user(who.username);
    if (user === undefined) return "permissionDenied";
    if (hasRootRole(user)) return undefined;
    const permissions = this.#permissions.of(user);
    return permissions.allows(access, range.key, range.rangeEnd) ? undefined : "permissionDenied";
  }

  /**
   * For a key that `accessRefusal` allows a user without the root role: the next key that it
   * refuses, if there is one.
   */
  grantedEnd({ username }: AuthInfo, access: Access, key: Uint8Array): Uint8Array | undefined {
    return this.#permissions.of(this.#records.user(username)!).endOf(access, key);
  }

  /** For a user without the root role: all keys that their roles grant, in order. */
  grantedIntervals({ username }: AuthInfo, access: Access): readonly KeyInterval[] {
    const user = this.#records.user(username);
    return user === undefined ? [] : this.#permissions.of(user).intervals(access);
  }

  /** Refuses the result of a read for `who` if users or roles changed during the read. */
  staleRefusal(who: AuthInfo): ApiErrorName | undefined {
    const isStale = who.revision !== 0 && who.revision !== this.revision;
    return isStale ? "authOldRevision" : undefined;
  }

  hasRole(username: string, role: string): boolean {
    return this.#records.user(username)?.roles.includes(role) ?? false;
  }

  /** The user for proposals that this member makes on its own, without a client request. */
  rootInfo(): AuthInfo | undefined {
    return this.#isEnabled ? { username: ROOT, revision: this.revision } : undefined;
  }

  /** Ends the logins of users whose password differs in `records`; with it off, all tokens. */
  #forgetOutdated(records: AuthRecords): void {
    if (!records.isEnabled) this.tokens.forgetAll();
    for (const user of [...this.#records.users(), ...records.users()]) {
      const name = utf8Text(user.name);
      const [before, after] = [this.#records.user(name), records.user(name)];
      // Hashes are salted, so a user who was deleted and added again has another one.
      const isSame = before && after && Buffer.compare(after.password, before.password) === 0;
      if (!isSame) this.#endLogins(name, records);
    }
  }

  #endLogins(username: string, records: AuthRecords): void {
    this.tokens.forget(username);
    if (records.user(username) === undefined) this.#passwordRevisions.delete(username);
    else this.#passwordRevisions.set(username, records.revision);
  }

  #take(records: AuthRecords): void {
    this.#records = records;
    this.#permissions = new PermissionCache(records);
    this.#isEnabled = records.isEnabled;
    this.#notify();
  }

  #notify(): void {
    if (this.#isEnabled) for (const listener of this.#listeners) listener();
  }
}

export interface AuthStoreOptions {
  readonly tokens: Tokens;
  readonly logger: Logger;
}

function hasRootRole(user: authpb.User): boolean {
  return user.roles.includes(ROOT);
}

function bareToken(given: string): string {
  return given.startsWith("Bearer ") ? given.slice("Bearer ".length) : given;
}
