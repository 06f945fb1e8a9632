// Step 2 of the write path, with --limits-file: makes a call wait for its client's rates.
import {
  ApiError,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  PLAIN_RANGE_KEY_START,
  plainPutBytes,
  plainRangeKeyEnd,
} from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import type { Method, StreamCall, UnaryCall } from "@kvorum/grpc";
import type { ReadIndexQueue } from "../../../replication/consensus/read-index.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import { RequestRefusals } from "../../../state-machine/auth/request-refusals.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import { type CallHook, recordOf } from "../call/call-hook.ts";
import { isReadOnlyTxn } from "../kv/txn-validation.ts";
import * as costs from "./call-costs.ts";
import type { ClientLimits } from "./client-limits.ts";
import { limitBounds } from "./limits.ts";
import { type Admission, awaitable, type Throttle, type Ticket } from "./throttle.ts";

/** What the rates need of a call. */
type RatedCall = Ticket["call"] & Pick<UnaryCall, "peer" | "metadata" | "state">;

/** A call's request. It stays encoded while it waits, which takes less memory. */
export interface RatedRequest {
  readonly path: string;
  readonly bytes: number;
  /** The message, or for the v2 API what it does to the keys of the v3 store. */
  readonly content: Buffer | costs.Txn;
  /** Whether the key expires; for the v2 API, whose keys have no leases. */
  readonly expires?: () => boolean;
  who?: AuthInfo | undefined;
  isCaughtUp?: true;
}

const NO_MESSAGE = Buffer.alloc(0);
const [READ, WRITE] = ["read", "write"] as const;
const RANGE = "/etcdserverpb.KV/Range";
const PUT = "/etcdserverpb.KV/Put";
const DELETE = "/etcdserverpb.KV/DeleteRange";
const TXN = "/etcdserverpb.KV/Txn";

/**
 * The calls that rates slow. Others are never slowed: a late renewal or unlock would hurt other
 * clients too, and an operator's calls must work during a flood. For a request with keys, its
 * operations decide which rates apply.
 */
const USES: Readonly<Record<string, typeof READ | typeof WRITE>> = {
  [RANGE]: READ,
  "/etcdserverpb.KV/RangeStream": READ,
  [PUT]: WRITE,
  [DELETE]: WRITE,
  [TXN]: READ,
  "/etcdserverpb.Lease/LeaseGrant": WRITE,
  "/etcdserverpb.Lease/LeaseTimeToLive": READ,
  "/etcdserverpb.Lease/LeaseLeases": READ,
  "/v3lockpb.Lock/Lock": WRITE,
  "/v3electionpb.Election/Campaign": WRITE,
  "/v3electionpb.Election/Proclaim": WRITE,
  "/v3electionpb.Election/Leader": READ,
  "/kvorumpb.Diagnostics/KeyHistory": READ,
  "/v2/GET": READ,
  "/v2/HEAD": READ,
  "/v2/PUT": WRITE,
  "/v2/POST": WRITE,
  "/v2/DELETE": WRITE,
};

export interface CallRatesOptions {
  readonly clients: ClientLimits;
  readonly hook: Pick<CallHook, "clientOf">;
  readonly identities: {
    of(call: UnaryCall | StreamCall): AuthInfo | undefined | Promise<AuthInfo | undefined>;
  };
  readonly opened: Pick<OpenedStore, "store" | "auth" | "lessor">;
  readonly reads: Pick<ReadIndexQueue, "wait">;
  readonly clock: Clock;
}

/** Applies the clients' rates to calls, whichever transport they came by. */
export class CallRates {
  readonly #options: CallRatesOptions;
  readonly #refusals: RequestRefusals;
  /** The open calls that wait for their token's verification, or for the member to catch up. */
  readonly #undecided = new Set<object>();
  /** The keys that exempt calls are deleting. Each exempts one call, or a flood could pass at once. */
  readonly #released = new Set<string>();

  constructor(options: CallRatesOptions) {
    this.#options = options;
    this.#refusals = new RequestRefusals(options.opened.auth, () => options.opened.lessor);
  }

  /**
   * The method, with a wait for the rates before its handler. Tell `sent` and `ended` of its calls.
   * @param fail ends a call with an error that came after a wait
   */
  applyTo(
    path: string,
    method: Method,
    fail: (call: UnaryCall | StreamCall, error: unknown) => void,
  ): Method {
    if (USES[path] === undefined) return method;
    const { clients, identities, clock } = this.#options;
    const wait = (call: UnaryCall | StreamCall, message: Buffer): Admission => {
      if (clients.isEmpty) return undefined;
      // This throws for an invalid token, whose call would otherwise count for the client's address.
      const who = identities.of(call);
      const request: RatedRequest = { path, bytes: message.length, content: message };
      if (who instanceof Promise) {
        const identified = who.then((late) => (request.who = late));
        return this.#admitAfter(identified, call, request);
      }
      request.who = who;
      return this.#admit(call, request, call.startMs);
    };
    const after = (waited: Promise<void>, call: UnaryCall | StreamCall, serve: () => void) =>
      waited
        .then(() => {
          // The wait is no part of the member's latency, nor of the request's time-out.
          call.startMs = clock.nowMs();
          if (!call.cancelled) serve();
        })
        .catch((error: unknown) => fail(call, error));
    if (method.kind === "unary") {
      const handle = (call: UnaryCall, message: Buffer): void => {
        const waited = wait(call, message);
        if (waited === undefined) method.handle(call, message);
        else if (waited instanceof ApiError) fail(call, waited);
        else {
          // Other clients' large requests must not wait behind this one.
          call.leaveUploads?.();
          after(waited, call, method.handle.bind(method, call, message));
        }
      };
      return { ...method, handle };
    }
    const open = (call: StreamCall): void => {
      const waited = awaitable(wait(call, NO_MESSAGE));
      method.open(call);
      if (waited === undefined) return;
      // The handler begins with the request, which is held back so long.
      call.pause();
      after(waited, call, () => call.resume());
    };
    return { ...method, open };
  }

  /**
   * For a request of the v2 API, which has no methods. Tell `sent` and `ended` of it.
   * @returns undefined if it may go on at once
   * @throws ApiError tooManyRequests, or rejects with it
   */
  admit(call: RatedCall, request: RatedRequest): Promise<void> | undefined {
    return awaitable(this.#admit(call, request, this.#options.clock.nowMs()));
  }

  sent(call: RatedCall, bytes: number): void {
    const ticket = ticketOf(call);
    if (ticket?.reads) ticket.throttle.sent(ticket, bytes);
  }

  ended(call: RatedCall): void {
    if (this.#undecided.size > 0) this.#undecided.delete(call);
    const ticket = ticketOf(call);
    if (ticket?.releasedKey !== undefined) this.#released.delete(ticket.releasedKey);
    if (ticket?.reads) ticket.throttle.ended(ticket);
  }

  async #admitAfter(
    ready: Promise<unknown>,
    call: RatedCall,
    request: RatedRequest,
  ): Promise<void> {
    this.#undecided.add(call);
    await ready;
    if (this.#undecided.delete(call)) await this.admit(call, request);
  }

  #admit(call: RatedCall, request: RatedRequest, nowMs: number): Admission {
    const { clients, hook, opened, reads } = this.#options;
    const throttle = clients.throttleOf(hook.clientOf(call));
    if (throttle === undefined) return undefined;
    const ticket = new CallTicket(opened, { throttle, call, request });
    const txn = throttle.holdsUp(ticket, nowMs) ? txnOf(request) : undefined;
    if (txn !== undefined) {
      const ops = costs.opsOf(txn);
      const isPermitted = this.#refusals.txn(request.who ?? NOBODY, txn) === undefined;
      // A read without permission returns nothing, and must not learn whether its key exists.
      if (
        !isPermitted ||
        costs.readsLockQueue(opened.store, ops) ||
        ticket.estimateResponse() === 0
      )
        ticket.exemption = "reads";
      const mayRelease =
        isPermitted &&
        request.bytes <= limitBounds.release.requestBytesMax &&
        ops.some((op) => costs.onlyDeletedKey([op]) !== undefined);
      if (mayRelease && !this.#exemptRelease(ticket, txn, request) && !request.isCaughtUp) {
        // The client may just have taken its lock through another member.
        const caughtUp = new Promise((go) => reads.wait({ ready: () => go(0), failed: go }));
        return this.#admitAfter(caughtUp, call, { ...request, isCaughtUp: true });
      }
    }
    recordOf(call)!.ticket = ticket;
    return throttle.admit(ticket, nowMs);
  }

  /** Exempts a call that would now only delete one key with a lease, as an unlock does. */
  #exemptRelease(ticket: CallTicket, txn: costs.Txn, { expires }: RatedRequest): boolean {
    const { store } = this.#options.opened;
    const ops = costs.takenOps(store, txn) ?? [];
    const key = costs.onlyDeletedKey(ops);
    if (key === undefined || this.#released.has(key)) return false;
    if (!(expires?.() ?? store.hasLease(key))) return false;
    this.#released.add(key);
    ticket.releasedKey = key;
    const isShort = costs.returnedBytes(store, ops) <= limitBounds.release.responseBytesMax;
    ticket.exemption = isShort ? "all" : "writes";
    return true;
  }
}

/** The ticket of one call. A plain get or put is not decoded for it. */
class CallTicket implements Ticket {
  readonly throttle: Throttle;
  readonly call: RatedCall;
  readonly reads: boolean;
  readonly writes: boolean;
  readonly requestBytes: number;
  readonly keptBytes: number;
  exemption: Ticket["exemption"] = "none";
  releasedKey: string | undefined = undefined;
  prepaidBytes = 0;
  isEnded = false;
  /** Where the key of a plain get ends in its message; 0 for any other request. */
  readonly #keyEnd: number;
  readonly #opened: CallRatesOptions["opened"];
  /** Undefined if the response is not charged, so that a large put is not kept. */
  readonly #request: RatedRequest | undefined;

  constructor(
    opened: CallRatesOptions["opened"],
    { throttle, call, request }: { throttle: Throttle; call: RatedCall; request: RatedRequest },
  ) {
    const { path, content } = request;
    this.#keyEnd = path === RANGE ? plainRangeKeyEnd(content as Buffer) : 0;
    const isPlain = this.#keyEnd !== 0 || (path === PUT && plainPutBytes(content as Buffer) !== 0);
    const txn = isPlain ? undefined : txnOf(request);
    const ops = txn && costs.opsOf(txn);
    this.throttle = throttle;
    this.call = call;
    this.writes = txn === undefined ? USES[path] === WRITE : !isReadOnlyTxn(txn);
    this.reads =
      throttle.limitsReads && (!this.writes || (ops?.some(costs.returnsRecords) ?? false));
    this.requestBytes = request.bytes;
    this.keptBytes = ops === undefined ? 0 : costs.keptBytes(opened.store, ops);
    this.#opened = opened;
    this.#request = this.reads ? request : undefined;
  }

  estimateResponse(): number {
    if (this.#request !== undefined && this.#keyEnd !== 0) {
      const bytes = this.#request.content as Buffer;
      return this.#opened.store.sizeOfLatest({
        bytes,
        start: PLAIN_RANGE_KEY_START,
        end: this.#keyEnd,
      });
    }
    const txn = this.#request && txnOf(this.#request);
    if (txn === undefined) return Number.POSITIVE_INFINITY;
    return costs.returnedBytes(this.#opened.store, costs.opsOf(txn));
  }
}

function ticketOf(call: RatedCall): CallTicket | undefined {
  return recordOf(call)?.ticket as CallTicket | undefined;
}

/** @returns undefined if the request has no operations on keys @throws WireError */
function txnOf({ path, content }: RatedRequest): costs.Txn | undefined {
  if ("success" in content) return content;
  if (path === TXN) return decodeTxnRequest(content);
  if (path === RANGE)
    return costs.txnOf({ $case: "requestRange", value: decodeRangeRequest(content) });
  if (path === PUT) return costs.txnOf({ $case: "requestPut", value: decodePutRequest(content) });
  if (path !== DELETE) return undefined;
  return costs.txnOf({ $case: "requestDeleteRange", value: decodeDeleteRangeRequest(content) });
}
