import type { AuthInfo } from "../auth-info.ts";

/** The token of a login, or a function that signs it asynchronously. */
export type IssuedToken = string | (() => Promise<string>);

/** Someone who waits for a response, and may go. */
export interface Waiter {
  readonly cancelled: boolean;
  /** When it will go at the latest, on the clock's `nowMs`. */
  readonly deadlineMs?: number;
  /** The call's metadata, where `IDLE` is looked up. */
  readonly metadata?: { get(name: string): string | undefined };
}

/**
 * A call with "1" in this metadata does not extend its token. The web console sends it when it polls
 * in a tab that nobody uses.
 */
export const IDLE = "kvorum-idle";

/**
 * A token stands for a user who logged in with a password. Each member keeps its own tokens; they
 * are never replicated state. The counterpart of etcd's TokenProvider.
 */
export interface Tokens {
  /** What a login's entry has to carry, so that all members make the same token; may be empty. */
  newPrefix(): string;

  /**
   * A login was applied.
   * @param login.index the index of the entry before the login's
   * @throws ApiError no token can be made
   */
  issue(login: {
    readonly username: string;
    readonly revision: number;
    readonly prefix: string;
    readonly index: number;
  }): IssuedToken;

  /**
   * Whom `token` stands for; undefined: nobody.
   * @param revision the present one of the auth store
   */
  holder(
    token: string,
    revision: () => number,
    waiter: Waiter,
  ): AuthInfo | undefined | Promise<AuthInfo | undefined>;

  /** The user of a token that is known already. Unlike `holder`, it checks and extends nothing. */
  nameOf?(token: string): string | undefined;

  /** Whether `token` names a login that this member has yet to apply. Absent: none ever does. */
  isAhead?(token: string): boolean;

  /** Invalidates the tokens of a user who was deleted or whose password was changed. */
  forget(username: string): void;

  /** Authentication was turned off. */
  forgetAll(): void;
}
