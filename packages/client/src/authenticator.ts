import { etcdserverpb } from "@kvorum/api";
import { asClientError, type ClientError } from "./client-error.js";
import type { AuthOptions } from "./client-options.js";
import { limits } from "./limits.js";
import { type Method, method } from "./method.js";

const { AuthDefinition } = etcdserverpb;
const AUTHENTICATE = method(AuthDefinition, AuthDefinition.methods.authenticate);

const OUTDATED = "etcdserver: revision of auth store is old";
const STALE = [OUTDATED, "etcdserver: invalid auth token", "etcdserver: user name is empty"];

type Send = <Request, Response>(
  method: Method<Request, Response>,
  request: Request,
) => Promise<Response>;

/** Settles as `promise` does, unless the caller gives up before. */
type Patience = <Value>(promise: Promise<Value>) => Promise<Value>;

/** Holds the token of the user, fetched once and again when the server calls it stale. */
export class Authenticator {
  readonly #auth: AuthOptions | undefined;
  #token: Promise<string | undefined> | undefined;
  /** What `#token` has brought; undefined while it is being fetched. */
  #fetched: { readonly token: string | undefined } | undefined;

  constructor(auth: AuthOptions | undefined) {
    // A program may fill in all three from variables, of which some are not set.
    const { username, password = "", token } = Object(auth);
    const hasUnsetToken = username !== undefined && token === undefined && "token" in Object(auth);
    this.#auth = hasUnsetToken ? { username, password } : auth;
  }

  /**
   * The token to send along; undefined when there is no user or the store has no users enabled.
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

  /** The same unless `used` was replaced already: many calls that it failed share one login. */
  forgetIf(used: string | undefined): void {
    if (this.#fetched !== undefined && this.#fetched.token === used) this.forget();
  }

  /**
   * Whether a new token may help: it expired, or users were changed or enabled since. Only such a change
   * can overtake a new one, too.
   * @param renewals the tokens that were fetched anew for this request before
   */
  isStale(error: ClientError, renewals: number): boolean {
    if (this.#auth !== undefined && "token" in this.#auth) return false;
    // A user by certificate has no token; his request, too, may be overtaken, and is just sent again.
    if (renewals > 0 || this.#auth === undefined) {
      return renewals < limits.tokenRenewalsMax && error.message.endsWith(OUTDATED);
    }
    // A watch is told in the form of Go's errors, with the code before the text.
    return STALE.some((text) => error.message.endsWith(text));
  }

  async #fetch(name: string, password: string, send: Send): Promise<string | undefined> {
    try {
      return (await send(AUTHENTICATE, { name, password })).token;
    } catch (error) {
      // A store without users takes any; clientv3 goes on without a token as well.
      const text = error instanceof Error ? error.message : "";
      if (text.includes("etcdserver: authentication is not enabled")) return undefined;
      throw error;
    }
  }
}

/** The call that fetched the token was given up; others that waited for the token fetch another. */
function endedByCaller(error: unknown): boolean {
  const { code } = asClientError(error);
  return code === "CANCELLED" || code === "DEADLINE_EXCEEDED";
}

const NO_TOKEN = Promise.resolve(undefined);
