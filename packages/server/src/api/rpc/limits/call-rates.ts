// Step 2 of the write path, with --limits-file: makes a call wait for its client's rates.
import { ApiError, decodeTxnRequest, type etcdserverpb } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import type { Method, StreamCall, UnaryCall } from "@kvorum/grpc";
import { type CallHook, recordOf } from "../call/call-hook.ts";
import { isReadOnlyTxn } from "../kv/txn-validation.ts";
import type { ClientLimits } from "./client-limits.ts";
import { type Admission, awaitable, type Throttle, type Ticket } from "./throttle.ts";

/** Which of a client's rates a call counts against. */
type Use = Pick<Ticket, "reads" | "writes">;

/** What the rates need of a call. */
type RatedCall = Ticket["call"] & Pick<UnaryCall, "peer" | "metadata" | "state">;

/** The ticket of a call whose response is charged. */
type ReadTicket = Ticket & { readonly throttle: Throttle };

interface Request {
  readonly use: Use;
  readonly bytes: number;
  /** A transaction's message, which decides its use. */
  readonly txn: Buffer | undefined;
}

const NO_MESSAGE = Buffer.alloc(0);
const READ: Use = { reads: true, writes: false };
const WRITE: Use = { reads: false, writes: true };
const TXN = "/etcdserverpb.KV/Txn";

/**
 * The calls that rates slow. Others are never slowed: a late renewal or unlock would hurt other
 * clients too, and an operator's calls must work during a flood.
 */
const USES: Readonly<Record<string, Use>> = {
  "/etcdserverpb.KV/Range": READ,
  "/etcdserverpb.KV/RangeStream": READ,
  "/etcdserverpb.KV/Put": WRITE,
  "/etcdserverpb.KV/DeleteRange": WRITE,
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
    verifyNewToken(call: UnaryCall | StreamCall): Promise<unknown> | undefined;
  };
  readonly clock: Clock;
}

/** Applies the clients' rates to calls, whichever transport they came by. */
export class CallRates {
  readonly #options: CallRatesOptions;
  /** The open calls whose clients are not known yet. */
  readonly #verifying = new Set<object>();

  constructor(options: CallRatesOptions) {
    this.#options = options;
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
    const use = USES[path];
    if (use === undefined) return method;
    const { clients, identities, clock } = this.#options;
    const wait = (call: UnaryCall | StreamCall, message: Buffer): Admission => {
      if (clients.isEmpty) return undefined;
      // Otherwise the first call after each login would count for the client's address.
      const verified = identities.verifyNewToken(call);
      const request = { use, bytes: message.length, txn: path === TXN ? message : undefined };
      return verified
        ? this.#admitAfter(verified, call, request)
        : this.#admit(call, request, call.startMs);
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
        else after(waited, call, method.handle.bind(method, call, message));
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
  admit(call: RatedCall, path: string, bytes: number): Promise<void> | undefined {
    const use = USES[path];
    const nowMs = this.#options.clock.nowMs();
    return use && awaitable(this.#admit(call, { use, bytes, txn: undefined }, nowMs));
  }

  sent(call: RatedCall, bytes: number): void {
    const ticket = ticketOf(call);
    ticket?.throttle.sent(ticket, bytes);
  }

  ended(call: RatedCall): void {
    if (this.#verifying.size > 0) this.#verifying.delete(call);
    const ticket = ticketOf(call);
    ticket?.throttle.ended(ticket);
  }

  async #admitAfter(verified: Promise<unknown>, call: RatedCall, request: Request): Promise<void> {
    this.#verifying.add(call);
    await verified;
    if (!this.#verifying.delete(call)) return;
    await awaitable(this.#admit(call, request, this.#options.clock.nowMs()));
  }

  #admit(call: RatedCall, request: Request, nowMs: number): Admission {
    const { clients, hook } = this.#options;
    const throttle = clients.throttleOf(hook.clientOf(call));
    if (throttle === undefined) return undefined;
    const use = request.txn === undefined ? request.use : useOfTxn(decodeTxnRequest(request.txn));
    const ticket = {
      throttle,
      call,
      reads: use.reads && throttle.limitsReads,
      writes: use.writes,
      requestBytes: request.bytes,
      prepaidBytes: 0,
      sentBytes: 0,
      isEnded: false,
    };
    if (ticket.reads) recordOf(call)!.ticket = ticket;
    return throttle.admit(ticket, nowMs);
  }
}

function ticketOf(call: RatedCall): ReadTicket | undefined {
  return recordOf(call)?.ticket as ReadTicket | undefined;
}

function useOfTxn(txn: etcdserverpb.TxnRequest): Use {
  return isReadOnlyTxn(txn) ? READ : { reads: hasRange(txn), writes: true };
}

function hasRange({ success, failure }: etcdserverpb.TxnRequest): boolean {
  const isRead = ({ request }: etcdserverpb.RequestOp) =>
    request?.$case === "requestRange" ||
    (request?.$case === "requestTxn" && hasRange(request.value));
  return success.some(isRead) || failure.some(isRead);
}
