import {
  ApiError,
  type DecodableType,
  decodeMessage,
  type etcdserverpb,
  etcdserverpb as pb,
} from "@kvorum/api";
import { asBuffer, assert, type Clock, lastingCopy, type Waiter } from "@kvorum/base";
import {
  type MessagePart,
  type Metadata,
  type Method,
  type Peer,
  type SplicedMessage,
  Status,
  type StatusCode,
  type UnaryCall,
} from "@kvorum/grpc";
import { copyParts, lengthOfParts } from "../../gateway/message-parts.ts";
import { type CallHook, recordOf } from "../call/call-hook.ts";
import { failWith } from "../call/guard.ts";

/** The client on whose behalf the member makes a local request. */
export interface Caller {
  readonly metadata: Metadata;
  readonly peer: Peer;
  /** The path of the client's own call, for the audit log. */
  readonly via?: string;
  /** Aborted, with an ApiError, when nobody waits for the response any more. */
  readonly signal?: AbortSignal;
  /** Withdraws a write like `signal`, but the error then tells whether the write was dropped. */
  readonly waiter?: Waiter;
  /** See `ProposalOwner`. */
  readonly isResendUnsafe?: boolean;
  /** The write deletes something, and puts only the records of that. No prefix's limit refuses it. */
  readonly isRemoval?: boolean;
}

export interface LocalClientOptions {
  /** The methods without the guard; at least those of KV and Lease. */
  readonly methods: ReadonlyMap<string, Method>;
  readonly clock: Clock;
  readonly hook: Pick<CallHook, "beginLocal">;
}

/**
 * The member as a client of itself, for services built from other requests; the counterpart of
 * etcd's v3client. A request goes to the same handler as one from the network, which checks the
 * caller's permissions, the quota and the request. The guard runs only once, for the outer call.
 *
 * A proposed write completes even if its caller has gone, so that its effect is known and can be
 * undone. A write not yet proposed is dropped, since it could undo what the caller did next. A
 * range is cancelled with its caller. Every method rejects with an ApiError.
 */
export class LocalClient {
  readonly #options: LocalClientOptions;

  constructor(options: LocalClientOptions) {
    this.#options = options;
  }

  range(
    caller: Caller,
    request: Partial<etcdserverpb.RangeRequest>,
  ): Promise<etcdserverpb.RangeResponse> {
    const bytes = pb.RangeRequest.encode({ ...EMPTY_RANGE, ...request }).finish();
    return this.ask(caller, RANGE, bytes, pb.RangeResponse);
  }

  txn(caller: Caller, request: etcdserverpb.TxnRequest): Promise<etcdserverpb.TxnResponse> {
    const bytes = pb.TxnRequest.encode(request).finish();
    return this.ask(caller, "/etcdserverpb.KV/Txn", bytes, pb.TxnResponse);
  }

  /** Deletes one key. */
  delete(caller: Caller, key: Uint8Array): Promise<etcdserverpb.DeleteRangeResponse> {
    const request = { key, rangeEnd: NO_BYTES, prevKv: false };
    const bytes = pb.DeleteRangeRequest.encode(request).finish();
    return this.ask(caller, "/etcdserverpb.KV/DeleteRange", bytes, pb.DeleteRangeResponse);
  }

  /** Grants a lease whose id the server chooses. */
  leaseGrant(caller: Caller, ttlSeconds: number): Promise<etcdserverpb.LeaseGrantResponse> {
    const bytes = pb.LeaseGrantRequest.encode({ TTL: ttlSeconds, ID: 0n }).finish();
    return this.ask(caller, "/etcdserverpb.Lease/LeaseGrant", bytes, pb.LeaseGrantResponse);
  }

  /** @throws ApiError; the member must serve `path`, as a unary method */
  async ask<Response>(
    caller: Caller,
    path: string,
    request: Uint8Array,
    responseType: DecodableType<Response>,
  ): Promise<Response> {
    const { methods, clock, hook } = this.#options;
    const method = methods.get(path);
    assert(method?.kind === "unary", `the member serves ${path}`);
    let giveUp = (): void => {};
    const message = await new Promise<Uint8Array>((resolve, reject) => {
      const call = new LocalCall({ path, caller, startMs: clock.nowMs(), resolve, reject });
      if (path === RANGE) {
        caller.signal?.throwIfAborted();
        giveUp = () => call.cancel();
        caller.signal?.addEventListener("abort", giveUp);
      }
      const bytes = asBuffer(request);
      call.state = hook.beginLocal(call, bytes, caller.via);
      try {
        method.handle(call, bytes);
      } catch (error) {
        failWith(call, error);
      }
    }).finally(() => caller.signal?.removeEventListener("abort", giveUp));
    return decodeMessage(responseType, message);
  }
}

/** Whether the member makes this call itself. */
export function isLocal(call: UnaryCall): boolean {
  return call instanceof LocalCall;
}

/** Whether the member makes this call for a client that no longer waits. */
export function hasCallerGone(call: UnaryCall): boolean {
  return call instanceof LocalCall && call.hasCallerGone;
}

/** Whether the member makes this call itself, and would rather lose it than have it delayed. */
export function isResendUnsafe(call: UnaryCall): boolean {
  return call instanceof LocalCall && call.isResendUnsafe;
}

/** See `Caller.isRemoval`. */
export function isRemoval(call: UnaryCall): boolean {
  return call instanceof LocalCall && call.isRemoval;
}

const RANGE = "/etcdserverpb.KV/Range";
const NO_BYTES = new Uint8Array(0);

const EMPTY_RANGE = pb.RangeRequest.decode(NO_BYTES);

interface LocalCallOptions {
  readonly path: string;
  readonly caller: Caller;
  readonly startMs: number;
  readonly resolve: (message: Uint8Array) => void;
  readonly reject: (error: ApiError) => void;
}

/** A local request as its handler sees it. The caller may keep its response for a long time. */
class LocalCall implements UnaryCall {
  readonly path: string;
  readonly metadata: Metadata;
  readonly peer: Peer;
  readonly deadlineMs = Number.POSITIVE_INFINITY;
  readonly #options: LocalCallOptions;
  startMs: number;
  cancelled = false;
  onCancel: (() => void) | undefined = undefined;
  state: unknown = undefined;

  constructor(options: LocalCallOptions) {
    this.#options = options;
    this.path = options.path;
    this.metadata = options.caller.metadata;
    this.peer = options.caller.peer;
    this.startMs = options.startMs;
  }

  get hasCallerGone(): boolean {
    const { signal, waiter } = this.#options.caller;
    return signal?.aborted === true || waiter?.cancelled === true;
  }

  get isResendUnsafe(): boolean {
    return this.#options.caller.isResendUnsafe === true;
  }

  get isRemoval(): boolean {
    return this.#options.caller.isRemoval === true;
  }

  cancel(): void {
    this.cancelled = true;
    this.onCancel?.();
    this.#options.reject(this.#options.caller.signal?.reason);
  }

  respond(message: Uint8Array): void {
    recordOf(this)?.ended(Status.OK, "", 0);
    this.#options.resolve(message);
  }

  respondCopy(scratch: Uint8Array, length: number): void {
    this.respond(lastingCopy(scratch.subarray(0, length)));
  }

  respondSpliced({ head, headBytes, body, bodyStart, bodyEnd, tail }: SplicedMessage): void {
    const pieces = [head.subarray(0, headBytes), body.subarray(bodyStart, bodyEnd), tail];
    this.respond(lastingCopy(...pieces));
  }

  respondParts(parts: readonly MessagePart[]): void {
    const message = Buffer.allocUnsafeSlow(lengthOfParts(parts));
    copyParts(parts, message, 0);
    this.respond(message);
  }

  fail(code: StatusCode, message: string): void {
    const { caller, reject } = this.#options;
    recordOf(this)?.ended(code, message, 0);
    reject(caller.signal?.aborted ? caller.signal.reason : new ApiError(code, message));
  }
}
