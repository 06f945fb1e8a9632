import {
  ApiError,
  apiError,
  apiErrorText,
  decodeMessage,
  etcdserverpb,
  type raftinternalpb,
} from "@kvorum/api";
import { assert, messageOf } from "@kvorum/base";
import { type Method, Status, type UnaryCall } from "@kvorum/grpc";
import type { ProposalIds } from "../../replication/consensus/proposals/proposal-ids.ts";
import { proposeRequest } from "../../replication/consensus/proposals/propose-once.ts";
import type { Proposer } from "../../replication/consensus/proposals/proposer.ts";
import type { ReadIndexQueue } from "../../replication/consensus/read-index.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { AuthApplied } from "../../state-machine/auth/auth-applier.ts";
import type { AuthInfo } from "../../state-machine/auth/auth-info.ts";
import { fitsAsKey } from "../../state-machine/auth/auth-records.ts";
import type { AuthStore } from "../../state-machine/auth/auth-store.ts";
import type { Passwords } from "../../state-machine/auth/passwords.ts";
import { failWith } from "./call/guard.ts";
import type { Identities } from "./call/identities.ts";
import { ownerOfCall } from "./call/owner-of-call.ts";
import { fail, type Responder } from "./response/responder.ts";

const {
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleGetResponse,
  AuthStatusResponse,
  AuthUserListResponse,
} = etcdserverpb;

type Request = Partial<raftinternalpb.InternalRaftRequest>;

/** The 60 characters of a bcrypt hash, in base64. */
const HASH_LENGTH = 80;

export interface AuthServiceOptions {
  readonly auth: AuthStore;
  readonly identities: Identities;
  readonly passwords: Passwords;
  readonly proposer: Proposer;
  readonly ids: ProposalIds;
  readonly reads: ReadIndexQueue;
  readonly responder: Responder;
  readonly logger: Logger;
  /** Rejects with an ApiError if authentication must not be turned on. */
  readonly checkEnable: () => Promise<void>;
  /** Heap of users and roles above which requests that add to them are refused. */
  readonly recordsBytesMax: number;
}

/**
 * etcdserverpb.Auth. Every call goes through the Raft log, even a read-only one, and permissions
 * are checked when it is applied. Passwords are hashed and compared here, so they never enter it.
 */
export class AuthService {
  readonly #options: AuthServiceOptions;

  constructor(options: AuthServiceOptions) {
    this.#options = options;
  }

  methods(): [string, Method][] {
    const pb = etcdserverpb;
    const method = (
      name: string,
      request: (message: Buffer, call: UnaryCall) => Request | Promise<Request>,
    ): [string, Method] => [
      `/etcdserverpb.Auth/${name}`,
      { kind: "unary", handle: (call, message) => this.#serve(call, request(message, call)) },
    ];
    return [
      method("AuthEnable", () => this.#options.checkEnable().then(() => ({ authEnable: {} }))),
      method("AuthDisable", () => ({ authDisable: {} })),
      method("AuthStatus", () => ({ authStatus: {} })),
      ["/etcdserverpb.Auth/Authenticate", { kind: "unary", handle: this.#authenticate }],
      method("UserAdd", (message, call) => this.#userAdd(message, call)),
      method("UserGet", (m) => ({ authUserGet: decodeMessage(pb.AuthUserGetRequest, m) })),
      method("UserList", () => ({ authUserList: {} })),
      method("UserDelete", (m) => ({ authUserDelete: decodeMessage(pb.AuthUserDeleteRequest, m) })),
      method("UserChangePassword", (message, call) => this.#changePassword(message, call)),
      method("UserGrantRole", (m) => ({
        authUserGrantRole: decodeMessage(pb.AuthUserGrantRoleRequest, m),
      })),
      method("UserRevokeRole", (m) => ({
        authUserRevokeRole: decodeMessage(pb.AuthUserRevokeRoleRequest, m),
      })),
      method("RoleAdd", (m) => ({
        authRoleAdd: fitting(decodeMessage(pb.AuthRoleAddRequest, m)),
      })),
      method("RoleGet", (m) => ({ authRoleGet: decodeMessage(pb.AuthRoleGetRequest, m) })),
      method("RoleList", () => ({ authRoleList: {} })),
      method("RoleDelete", (m) => ({ authRoleDelete: decodeMessage(pb.AuthRoleDeleteRequest, m) })),
      method("RoleGrantPermission", (m) => ({
        authRoleGrantPermission: decodeMessage(pb.AuthRoleGrantPermissionRequest, m),
      })),
      method("RoleRevokePermission", (m) => ({
        authRoleRevokePermission: decodeMessage(pb.AuthRoleRevokePermissionRequest, m),
      })),
    ];
  }

  #serve(call: UnaryCall, request: Request | Promise<Request>): void {
    const { identities, reads } = this.#options;
    const propose = async (asked: Request) => {
      // An entry names its user but not the token, so a member that lags would let a revoked one in.
      if (identities.areNeeded) {
        await new Promise<void>((ready, failed) => reads.wait({ ready, failed }));
      }
      identities.identify(call, (who) =>
        this.#propose(call, { request: asked, who }, (applied) => this.#respond(call, applied)),
      );
    };
    const proposed = request instanceof Promise ? request.then(propose) : propose(request);
    proposed.catch((error: unknown) => failWith(call, error));
  }

  #propose(
    call: UnaryCall,
    { request, who }: { readonly request: Request; readonly who: AuthInfo | undefined },
    onApplied: (applied: AuthApplied) => void,
  ): void {
    this.#refuseGrowth(request);
    const owner = ownerOfCall(call, {
      applied(response) {
        assert(
          response.kind === "auth",
          `a call about users got a response of kind ${response.kind}`,
        );
        onApplied(response);
      },
    });
    proposeRequest(this.#options, request, owner, who);
  }

  /** Users and roles are on the heap, and a member with too many could not start again. */
  #refuseGrowth(request: Request): void {
    const { auth, recordsBytesMax } = this.#options;
    if (auth.records.heapBytes < recordsBytesMax) return;
    const { authUserAdd, authUserGrantRole, authRoleAdd, authRoleGrantPermission } = request;
    const isLongHash = (request.authUserChangePassword?.hashedPassword.length ?? 0) > HASH_LENGTH;
    const adds = authUserAdd ?? authUserGrantRole ?? authRoleAdd ?? authRoleGrantPermission;
    if (adds === undefined && !isLongHash) return;
    const text = `users and roles fill their ${recordsBytesMax} bytes of the member's memory: delete some, or give it more memory`;
    throw new ApiError(Status.RESOURCE_EXHAUSTED, text);
  }

  #respond(call: UnaryCall, applied: AuthApplied): void {
    const { responder } = this.#options;
    call.respond(responder.withHeader(bodyOf(applied)));
  }

  async #userAdd(message: Buffer, call: UnaryCall): Promise<Request> {
    const request = fitting(decodeMessage(etcdserverpb.AuthUserAddRequest, message));
    // With noPassword, no member reads either field, and a password sent anyway must not be logged.
    const hashedPassword = request.options?.noPassword
      ? ""
      : await this.#hash(request.password, call);
    return { authUserAdd: { ...request, password: "", hashedPassword } };
  }

  /** If the password is empty, the hash that the client supplied is kept. */
  async #changePassword(message: Buffer, call: UnaryCall): Promise<Request> {
    const request = decodeMessage(etcdserverpb.AuthUserChangePasswordRequest, message);
    if (request.password === "") return { authUserChangePassword: request };
    const hashedPassword = await this.#hash(request.password, call);
    return { authUserChangePassword: { ...request, password: "", hashedPassword } };
  }

  async #hash(password: string, call: UnaryCall): Promise<string> {
    const hash = await this.#options.passwords.hash(password, call);
    return Buffer.from(hash, "latin1").toString("base64");
  }

  #authenticate = (call: UnaryCall, message: Buffer): void => {
    const request = decodeMessage(AuthenticateRequest, message);
    this.#options.reads.wait({
      ready: () => this.#logIn(call, request),
      failed: (error) => fail(call, error),
    });
  };

  /**
   * The password is checked here, before the login is applied, so it must be checked again if users
   * changed in between.
   */
  #logIn(call: UnaryCall, request: etcdserverpb.AuthenticateRequest): void {
    if (call.cancelled) return;
    const { auth } = this.#options;
    const login = { name: request.name, password: "", simpleToken: auth.tokens.newPrefix() };
    this.#check(request, call)
      .then((checkedRevision) =>
        this.#propose(call, { request: { authenticate: login }, who: undefined }, (applied) => {
          if (auth.revision === checkedRevision) this.#respondToken(call, applied);
          else this.#logIn(call, request);
        }),
      )
      .catch((error: unknown) => {
        if (!call.cancelled) this.#logRefusal(request.name, error);
        failWith(call, error);
      });
  }

  /** Resolves to the revision of the auth store at which the password was right. @throws ApiError */
  async #check(
    { name, password }: etcdserverpb.AuthenticateRequest,
    call: UnaryCall,
  ): Promise<number> {
    const { auth, passwords } = this.#options;
    if (!auth.isEnabled) throw apiError("authNotEnabled");
    const user = auth.records.user(name);
    const { revision } = auth;
    if (user === undefined) throw apiError("authFailed");
    if (user.options?.noPassword) throw apiError("noPasswordUser");
    if (!(await passwords.matches(password, user.password, call))) throw apiError("authFailed");
    return revision;
  }

  /** Signing a token takes time; the header has the revision at which the login was applied. */
  #respondToken(call: UnaryCall, applied: AuthApplied): void {
    assert(applied.result === "token", `a login responds with a token, not ${applied.result}`);
    const { responder } = this.#options;
    const revision = responder.currentRevision();
    const respond = (token: string) => {
      const body = AuthenticateResponse.encode({ header: undefined, token }).finish();
      call.respond(responder.withHeader(body, revision));
    };
    if (typeof applied.token === "string") respond(applied.token);
    else applied.token().then(respond, (error: unknown) => failWith(call, unknownError(error)));
  }

  #logRefusal(user: string, error: unknown): void {
    if (error instanceof ApiError && error.message === apiErrorText("authNotEnabled")) return;
    this.#options.logger.warn("invalid authentication was requested", {
      user,
      error: messageOf(error),
    });
  }
}

/** The response without its header. */
function bodyOf(applied: AuthApplied): Uint8Array {
  switch (applied.result) {
    case "status": {
      const { isEnabled: enabled, revision: authRevision } = applied;
      return AuthStatusResponse.encode({ header: undefined, enabled, authRevision }).finish();
    }
    case "names":
      // Users, roles, and a user's roles all use the same field number.
      return AuthUserListResponse.encode({ header: undefined, users: [...applied.names] }).finish();
    case "permissions":
      return AuthRoleGetResponse.encode({
        header: undefined,
        perm: [...applied.permissions],
      }).finish();
    default:
      return new Uint8Array(0);
  }
}

/** Checked before proposing: an etcd member crashes on a name that is too long for a key. */
function fitting<Named extends { readonly name: string }>(request: Named): Named {
  if (!fitsAsKey(request.name)) throw apiError("requestTooLarge");
  return request;
}

function unknownError(error: unknown): ApiError {
  return new ApiError(Status.UNKNOWN, messageOf(error), { cause: error });
}
