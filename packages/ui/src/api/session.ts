import { type Signal, signal } from "@preact/signals";
import { CallError, Code } from "./call-error.ts";

/** Storage that lasts as long as the tab. It never holds a password. */
export interface TabStorage {
  getItem(name: string): string | null;
  setItem(name: string, value: string): void;
  removeItem(name: string): void;
}

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: CallError) => void;
}

const TOKEN = "kvorum-token";
const USER = "kvorum-user";

/**
 * One user's use of the tab, or that of nobody who has signed in. A session never changes its user:
 * it ends, and the next one starts from the storage.
 *
 * ```
 *  active --- token refused ---> locked --- the same user signs in ---> active
 *     \                            |
 *      +---------------------------+--- sign-out, or another user ---> ended
 * ```
 */
export class Session {
  readonly user: string | undefined;
  readonly token: Signal<string | undefined>;
  /** Whether the sign-in dialog is open. */
  readonly isAsking = signal(false);
  readonly #storage: TabStorage;
  readonly #end = new AbortController();
  #lock = new AbortController();
  #waiting: Waiting[] = [];

  constructor(storage: TabStorage) {
    this.#storage = storage;
    this.user = storage.getItem(USER) ?? undefined;
    this.token = signal(storage.getItem(TOKEN) ?? undefined);
  }

  get ended(): AbortSignal {
    return this.#end.signal;
  }

  /** Aborts when the current token is refused. */
  get locked(): AbortSignal {
    return this.#lock.signal;
  }

  /** The user's token was refused. Nothing is shown or sent until they sign in again. */
  get isLocked(): boolean {
    return this.user !== undefined && this.token.value === undefined;
  }

  /**
   * Resolves once the same user has replaced the refused token `used`. Rejects if the sign-in is
   * cancelled or the session ends, so a call is never repeated in another user's name.
   */
  renew(used: string | undefined): Promise<void> {
    if (this.ended.aborted) return Promise.reject(notSignedIn());
    const token = this.token.peek();
    if (token !== undefined && token !== used) return Promise.resolve();
    if (token !== undefined) {
      this.#forgetToken();
      this.#lock.abort();
    }
    this.ask();
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  ask(): void {
    this.isAsking.value = true;
  }

  signedIn(user: string, token: string): void {
    if (this.ended.aborted) return;
    this.#storage.setItem(TOKEN, token);
    this.#storage.setItem(USER, user);
    if (user !== this.user) {
      this.end();
      return;
    }
    this.#lock = new AbortController();
    this.token.value = token;
    this.#settle(({ resolve }) => resolve());
  }

  /** Cancels the sign-in. Whoever does so is not known to be the user of a locked session. */
  giveUp(): void {
    if (this.isLocked) this.end();
    else this.#settle(({ reject }) => reject(notSignedIn()));
  }

  signOut(): void {
    this.#forgetToken();
    this.end();
  }

  /** Leaves the storage as it is, for the next session. */
  end(): void {
    this.#settle(({ reject }) => reject(notSignedIn()));
    this.#end.abort();
  }

  #forgetToken(): void {
    this.#storage.removeItem(TOKEN);
    this.#storage.removeItem(USER);
    this.token.value = undefined;
  }

  #settle(settle: (waiting: Waiting) => void): void {
    this.isAsking.value = false;
    for (const waiting of this.#waiting.splice(0)) settle(waiting);
  }
}

function notSignedIn(): CallError {
  return new CallError(Code.unauthenticated, "not signed in");
}
