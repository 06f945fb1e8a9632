import { type Signal, signal } from "@preact/signals";
import { CallError, Code } from "./call-error.js";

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

/** Who is signed in, and the calls that wait until somebody is. */
export class Session {
  readonly token: Signal<string | undefined>;
  readonly user: Signal<string | undefined>;
  /** Why a user is asked for now; undefined: none is. */
  readonly asksBecause = signal<string | undefined>(undefined);
  readonly #storage: TabStorage;
  #waiting: Waiting[] = [];

  constructor(storage: TabStorage) {
    this.#storage = storage;
    this.token = signal(storage.getItem(TOKEN) ?? undefined);
    this.user = signal(storage.getItem(USER) ?? undefined);
  }

  /**
   * Resolves once the refused token `used` has been replaced. Rejects if the user cancels the
   * sign-in.
   */
  renew(used: string | undefined, refusal: CallError): Promise<void> {
    if (this.token.value !== used) return Promise.resolve();
    this.asksBecause.value ??= used === undefined ? "" : refusal.message;
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  ask(): void {
    this.asksBecause.value ??= "";
  }

  signedIn(user: string, token: string): void {
    this.#storage.setItem(TOKEN, token);
    this.#storage.setItem(USER, user);
    this.token.value = token;
    this.user.value = user;
    this.#settle(({ resolve }) => resolve());
  }

  giveUp(): void {
    this.#settle(({ reject }) => reject(new CallError(Code.unauthenticated, "not signed in")));
  }

  signOut(): void {
    this.#storage.removeItem(TOKEN);
    this.#storage.removeItem(USER);
    this.token.value = undefined;
    this.user.value = undefined;
  }

  #settle(settle: (waiting: Waiting) => void): void {
    this.asksBecause.value = undefined;
    for (const waiting of this.#waiting.splice(0)) settle(waiting);
  }
}
