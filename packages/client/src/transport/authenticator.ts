import { etcdserverpb } from "@kvorum/api";
import { asClientError, type ClientError } from "../client-error.ts";
import type { AuthOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import { ownedFields } from "../owned.ts";
import { type Method, method } from "./method.ts";

const { AuthDefinition } = etcdserverpb;
const AUTHENTICATE = method(AuthDefinition, AuthDefinition.methods.authenticate);

const OUTDATED = "etcdserver: revision of auth store is old";
const STALE = [OUTDATED, "etcdserver: invalid auth token", "etcdserver: user name is empty"];

type Send = <Request, Response>(
  method: Method<Request, Response>,
  request: Request,
) => Promise<Response>;

/** Waits for `promise`, unless the caller aborts or times out first. */
type Patience = <Value>(promise: Promise<Value>) => Promise<Value>;

/** Caches the user's token. Fetches it once, and again when the server rejects it as stale. */
export class Authenticator {
  readonly #auth: AuthOptions | undefined;
  #token: Promise<string | undefined> | undefined;
  /** The result of `#token`; undefined while it is being fetched. */
  #fetched: { readonly token: string | undefined } | undefined;

  constructor(auth: AuthOptions | undefined) {
    // A program may set all three from variables, some of which are undefined.
    const { username, password = "", token } = Object(auth);
    const hasToken = token !== undefined || (username === undefined && "token" in Object(auth));
    if (auth) this.#auth = ownedFields(hasToken ? { token } : { username, password });
  }

  get hasUser(): boolean {
    return this.#auth !== undefined;
  }

  /**
   * The token to send; undefined without a user, or if the store has authentication disabled.
   * @param patience bounds the wait for the login of another call
   */
  token(send: Send, patience: Patience): Promise<string | undefined> {
    const auth = this.#auth;
    if (auth === undefined) return NO_TOKEN;
    if ("token" in auth) return Promise.resolve(auth.token);
    if (this.#token !== undefined) {
      if (this.#fetched !== undefined) return this.#token;
      const isGivenUp = this.#token.then(() => false, endedByCaller);
      const shared = this.#token;
      return patience(isGivenUp).then((again) => (again ? this.token(send, patience) : shared));
    }
    const fetched = this.#fetch(auth.username, auth.password, send);
    this.#token = fetched;
    fetched.then(
      (token) => {
        if (this.#token === fetched) this.#fetched = { token };
      },
      () => {
        if (this.#token === fetched) this.forget();
      },
    );
    return fetched;
  }

  /** The next request fetches a new token. */
  forget(): void {
    this.#token = undefined;
    this.#fetched = undefined;
  }

  /** Forgets the token only if it is still `used`, so that the calls it failed share one login. */
  forgetIf(used: string | undefined): void {
    if (this.#fetched !== undefined && this.#fetched.token === used) this.forget();
  }

  /**
   * Whether a new token may help: the old one expired, or users were changed or enabled since. A
   * token that was just renewed can only be invalidated by such a change.
   * @param renewals how many new tokens were already fetched for this request
   */
  isStale(error: ClientError, renewals: number): boolean {
    if (this.#auth !== undefined && "token" in this.#auth) return false;
    // A certificate user has no token, but can also race with a change; the request is resent.
    if (renewals > 0 || this.#auth === undefined) {
      return renewals < limits.tokenRenewalsMax && error.message.endsWith(OUTDATED);
    }
    // A watch gets the error in Go's format, with the code before the text.
    return STALE.some((text) => error.message.endsWith(text));
  }

  async #fetch(name: string, password: string, send: Send): Promise<string | undefined> {
    try {
      return (await send(AUTHENTICATE, { name, password })).token;
    } catch (error) {
      // Authentication is disabled, so continue without a token, as clientv3 does.
      const text = error instanceof Error ? error.message : "";
      if (text.includes("etcdserver: authentication is not enabled")) return undefined;
      throw error;
    }
  }
}

/** Whether the login's own caller aborted or timed out. Other waiters then log in again. */
function endedByCaller(error: unknown): boolean {
  const { code } = asClientError(error);
  return code === "CANCELLED" || code === "DEADLINE_EXCEEDED";
}

const NO_TOKEN = Promise.resolve(undefined);
