// Step 2 of the write path, with authentication on: identifies the caller.
import { createHash } from "node:crypto";
import { apiError } from "@kvorum/api";
import type { Metadata, Peer, StreamCall, UnaryCall } from "@kvorum/grpc";
import type { Logger } from "../../../shared/observe/logger.ts";
import { commonNameOf } from "../../../shared/tls/common-name.ts";
import { refuse } from "../../../state-machine/auth/auth-applier.ts";
import type { AuthInfo } from "../../../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../../../state-machine/auth/auth-store.ts";
import { failWith } from "./guard.ts";

type Call = UnaryCall | StreamCall;
type Found = AuthInfo | undefined;

/** A stream whose permissions are checked again when users or roles change. */
interface Followed {
  readonly call: StreamCall;
  readonly began: Found;
  readonly mayGoOn: (who: Found) => boolean;
}

/** How many digits of a token's digest go into the server log. */
const FINGERPRINT_DIGITS = 12;

/**
 * Identifies a caller by its token or its certificate. The services ask only while authentication
 * is on, and at the same points as etcd, because clients can see the order of refusals.
 */
export class Identities {
  readonly #auth: AuthStore;
  readonly #takesCommonNames: boolean;
  readonly #logger: Logger;
  readonly #commonNames = new WeakMap<Peer, { readonly name: string | undefined }>();
  readonly #followed = new WeakMap<object, Followed>();

  constructor(options: {
    readonly auth: AuthStore;
    /** --client-cert-auth */
    readonly takesCommonNames: boolean;
    readonly logger: Logger;
  }) {
    this.#auth = options.auth;
    this.#takesCommonNames = options.takesCommonNames;
    this.#logger = options.logger;
  }

  /** False while authentication is off: callers need not be identified. */
  get areNeeded(): boolean {
    return this.#auth.isEnabled;
  }

  /**
   * Calls `next` with the caller, or with undefined if the call has no credentials. It does so
   * synchronously unless it must wait for a signature check or for a login to be applied. After
   * such a wait, any error ends the call, including one from `next`.
   * @throws ApiError as `of`, and what `next` throws
   */
  identify(call: Call, next: (who: Found) => void): void {
    const found = this.of(call);
    if (!(found instanceof Promise)) {
      next(found);
      return;
    }
    found.then(next).catch((error: unknown) => failWith(call, error));
  }

  /** @throws ApiError invalidAuthToken or authOldRevision, or rejects with it */
  of(call: Call): Found | Promise<Found> {
    if (!this.areNeeded) return undefined;
    const given = tokenOf(call.metadata);
    if (given === undefined) return this.#byCertificate(call);
    const holder = this.#auth.holderOf(given, call);
    if (!(holder instanceof Promise)) return this.#admit(holder, given);
    return holder.then((late) => this.#admit(late, given));
  }

  /**
   * Makes a stream depend on its caller's present permissions. A second call replaces the first.
   * @param began the caller as `of` found it; undefined while authentication is off
   * @param mayGoOn is asked after each change of users or roles; false ends the stream
   */
  follow(call: StreamCall, began: Found, mayGoOn: Followed["mayGoOn"]): void {
    this.#followed.set(call, { call, began, mayGoOn });
  }

  /** After a change of users or roles: whether an open call may go on. */
  recheck(call: object): boolean {
    const followed = this.#followed.get(call);
    return followed === undefined || followed.mayGoOn(this.#present(followed));
  }

  /** Whether the call's token names a login that this member has yet to apply. */
  isAhead(call: Call): boolean {
    const given = tokenOf(call.metadata);
    return given !== undefined && this.#auth.isAhead(given);
  }

  /** A stream outlives its token's expiry, but not its revocation. */
  #present({ call, began }: Followed): Found {
    if (tokenOf(call.metadata) === undefined) return this.#byCertificate(call);
    if (began === undefined || this.#auth.loginRefusal(began) !== undefined) return undefined;
    return { username: began.username, revision: this.#auth.revision };
  }

  #admit(holder: Found, token: string): AuthInfo {
    if (holder === undefined) this.#refuse(token);
    refuse(this.#auth.loginRefusal(holder));
    return holder;
  }

  #refuse(token: string): never {
    const message = "invalid auth token";
    if (!this.#logger.drops?.("warn", message)) {
      const digest = createHash("sha256").update(token).digest("hex");
      const fingerprint = digest.slice(0, FINGERPRINT_DIGITS);
      this.#logger.warn(message, { "token-fingerprint": fingerprint });
    }
    throw apiError("invalidAuthToken");
  }

  #byCertificate({ peer, metadata }: Call): Found {
    if (!this.#takesCommonNames) return undefined;
    // A gateway calls with its own certificate for all its clients.
    if (metadata.get("grpcgateway-accept") !== undefined) return undefined;
    let known = this.#commonNames.get(peer);
    if (known === undefined) {
      known = { name: commonNameOf(peer.socket) };
      this.#commonNames.set(peer, known);
    }
    if (known.name === undefined) return undefined;
    return { username: known.name, revision: this.#auth.revision };
  }
}

/** The token that a call carries, as the client sent it. */
export function tokenOf(metadata: Metadata): string | undefined {
  return metadata.get("token") ?? metadata.get("authorization");
}
