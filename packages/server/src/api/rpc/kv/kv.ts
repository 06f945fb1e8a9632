// Step 3 of the write path: validates the request, checks the quota (4) and proposes (5). Reads
// start here too.
import {
  type ApiError,
  apiError,
  decodeDeleteRangeWrite,
  decodeMessage,
  decodePutWrite,
  decodeRangeRequest,
  decodeTxnWrite,
  etcdserverpb,
  isPlainRangeSerializable,
  PLAIN_RANGE_KEY_START,
  ProposalField,
  plainPutBytes,
  plainRangeKeyEnd,
  type RawResponse,
  type ResponseConsumer,
} from "@kvorum/api";
import type { Method, UnaryCall } from "@kvorum/grpc";
import type { GatheredRead, LatestRecord } from "@kvorum/mvcc";
import type { Proposer } from "../../../replication/consensus/proposals/proposer.ts";
import type { ReadOwner } from "../../../replication/consensus/read-index.ts";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import type { AppliedResponse } from "../../../state-machine/apply/applied-response.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { refuse } from "../../../state-machine/auth/auth-applier.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import { plainPutCost, putCost, type Quota, txnCost } from "../../../state-machine/quota.ts";
import { recordOf } from "../call/call-hook.ts";
import type { CallLimits } from "../call/call-limits.ts";
import { unary } from "../call/unary.ts";
import { hasCallerGone, isLocal, isRemoval, isResendUnsafe } from "../concurrency/local-client.ts";
import { isQueueFull, queueRead } from "../response/read-admission.ts";
import { fail, failRead, type Responder } from "../response/responder.ts";
import type { LimitedProposer } from "../usage-limits/limited-proposer.ts";
import { CompactionOwner } from "./compaction-owner.ts";
import { openRangeStream, type RangeStreamOptions } from "./range-stream.ts";
import { RANGE, StoreRead, TXN } from "./store-read.ts";
import {
  isReadOnlyTxn,
  isSerializableTxn,
  validatePut,
  validateRange,
  validateTxn,
} from "./txn-validation.ts";

export interface KvServiceOptions extends RangeStreamOptions {
  /** The work queue for reads that may take long. */
  readonly readQueue: WorkQueue;
  readonly proposer: Proposer;
  /** Undefined without --limits-file. */
  readonly limitedProposer?: LimitedProposer | undefined;
  readonly quota: Quota;
  readonly callLimits: Pick<CallLimits, "charge">;
  /** --max-txn-ops */
  readonly txnOpsMax: number;
  /** Raises NOSPACE, then calls `refuse`, so that a refused client finds the alarm, as in etcd. */
  readonly onQuotaExceeded: (refuse: () => void) => void;
}

/** etcdserverpb.KV */
export class KvService {
  readonly #options: KvServiceOptions;

  constructor(options: KvServiceOptions) {
    this.#options = options;
  }

  methods(): [string, Method][] {
    return [
      ["/etcdserverpb.KV/Range", unary((call, message) => this.#range(call, message))],
      ["/etcdserverpb.KV/Put", unary((call, message) => this.#put(call, message))],
      ["/etcdserverpb.KV/DeleteRange", unary((call, message) => this.#deleteRange(call, message))],
      ["/etcdserverpb.KV/Txn", unary((call, message) => this.#txn(call, message))],
      ["/etcdserverpb.KV/Compact", unary((call, message) => this.#compact(call, message))],
      [
        "/etcdserverpb.KV/RangeStream",
        { kind: "stream", open: (call) => openRangeStream(call, this.#options) },
      ],
    ];
  }

  #range(call: UnaryCall, message: Buffer): void {
    const keyEnd = plainRangeKeyEnd(message);
    if (keyEnd !== 0) {
      const read = new KeyRead(call, { message, keyEnd }, this.#options);
      if (isPlainRangeSerializable(message, keyEnd)) read.ready();
      else this.#options.reads.wait(read);
      return;
    }
    const request = decodeRangeRequest(message);
    validateRange(request);
    const read = new StoreRead(call, { query: RANGE, request }, this.#options);
    if (request.serializable) read.ready();
    else this.#options.reads.wait(read);
  }

  #put(call: UnaryCall, message: Buffer): void {
    const bytes = plainPutBytes(message);
    if (bytes !== 0) {
      if (this.#refusesCost(call, plainPutCost(bytes))) return;
      this.#propose(ProposalField.put, message, call);
      return;
    }
    const { request, entryBytes } = decodePutWrite(message);
    if (this.#refusesCost(call, putCost(request))) return;
    validatePut(request);
    this.#propose(ProposalField.put, entryBytes(), call);
  }

  #deleteRange(call: UnaryCall, message: Buffer): void {
    const { request, entryBytes } = decodeDeleteRangeWrite(message);
    if (request.key.length === 0) throw apiError("emptyKey");
    this.#propose(ProposalField.deleteRange, entryBytes(), call);
  }

  #txn(call: UnaryCall, message: Buffer): void {
    const { request, entryBytes } = decodeTxnWrite(message);
    if (this.#refusesCost(call, txnCost(request))) return;
    validateTxn(request, this.#options.txnOpsMax);
    if (!isReadOnlyTxn(request)) {
      this.#propose(ProposalField.txn, entryBytes(), call, request);
      return;
    }
    // Unlike a write, it stays decoded while it waits. A local call is charged as its client's.
    const ops = request.compare.length + request.success.length + request.failure.length;
    if (ops > UNCOUNTED_OPS_MAX && !isLocal(call)) {
      this.#options.callLimits.charge(call, ops * DECODED_OP_BYTES);
    }
    const read = new StoreRead(call, { query: TXN, request }, this.#options);
    if (isSerializableTxn(request)) read.ready();
    else this.#options.reads.wait(read);
  }

  #compact(call: UnaryCall, message: Buffer): void {
    const request = decodeMessage(etcdserverpb.CompactionRequest, message);
    const owner = new CompactionOwner(call, request.physical, this.#options);
    // Re-encoded: the generated decoder stops at an end-group tag, and any client bytes after such
    // a tag would be read as fields of the entry.
    const canonical = etcdserverpb.CompactionRequest.encode(request).finish();
    this.#options.proposer.propose(ProposalField.compaction, canonical, owner);
  }

  #refusesCost(call: UnaryCall, cost: number): boolean {
    if (this.#options.quota.allows(cost)) return false;
    this.#refuseForSpace(call);
    return true;
  }

  /** A separate method, so that a write within the quota allocates no closure. */
  #refuseForSpace(call: UnaryCall): void {
    this.#options.onQuotaExceeded(() => fail(call, apiError("noSpace")));
  }

  #propose(
    field: ProposalField,
    message: Uint8Array,
    call: UnaryCall,
    txn?: etcdserverpb.TxnRequest,
  ): void {
    const { identities } = this.#options;
    if (!identities.areNeeded) this.#proposeAs(undefined, field, message, call, txn);
    else identities.identify(call, (who) => this.#proposeAs(who, field, message, call));
  }

  #proposeAs(
    who: AuthInfo | undefined,
    field: ProposalField,
    message: Uint8Array,
    call: UnaryCall,
    txn?: etcdserverpb.TxnRequest,
  ): void {
    const { proposer, limitedProposer, responder } = this.#options;
    const owner = new WriteOwner(call, responder);
    if (limitedProposer === undefined || field === ProposalField.deleteRange || isRemoval(call)) {
      proposer.propose(field, message, owner, who);
    } else limitedProposer.propose({ field, message, owner, who }, txn);
    recordOf(call)?.proposed();
  }
}

/** Responds to a put, delete or transaction once it is applied. */
class WriteOwner implements ProposalOwner {
  /** Ends the write's reservation under its limited prefixes. */
  release: (() => void) | undefined = undefined;
  readonly #call: UnaryCall;
  readonly #responder: Responder;

  constructor(call: UnaryCall, responder: Responder) {
    this.#call = call;
    this.#responder = responder;
  }

  get startMs(): number {
    return this.#call.startMs;
  }

  get client(): object {
    return this.#call.peer;
  }

  get consumer(): ResponseConsumer {
    return this.#call;
  }

  get isOver(): boolean {
    return this.#call.cancelled;
  }

  get isWithdrawn(): boolean {
    return hasCallerGone(this.#call);
  }

  get isResendUnsafe(): boolean {
    return isResendUnsafe(this.#call);
  }

  applied(response: AppliedResponse): void {
    this.release?.();
    recordOf(this.#call)?.applied(response);
    if (!this.#call.cancelled) this.#responder.respond(this.#call, response as RawResponse);
  }

  failed(error: ApiError): void {
    this.release?.();
    recordOf(this.#call)?.failed(error);
    fail(this.#call, error);
  }
}

/** A plain range of one key, the hot path: the request is never decoded. */
class KeyRead implements ReadOwner, GatheredRead {
  readonly #call: UnaryCall;
  readonly #options: KvServiceOptions;
  readonly bytes: Buffer;
  readonly start = PLAIN_RANGE_KEY_START;
  readonly end: number;

  constructor(
    call: UnaryCall,
    { message, keyEnd }: { readonly message: Buffer; readonly keyEnd: number },
    options: KvServiceOptions,
  ) {
    this.#call = call;
    this.#options = options;
    this.bytes = message;
    this.end = keyEnd;
  }

  get cancelled(): boolean {
    return this.#call.cancelled;
  }

  ready(): void {
    if (!this.#options.opened.store.gather(this)) this.fetched();
  }

  fetched(): void {
    if (this.#call.cancelled) return;
    const { identities } = this.#options;
    try {
      if (!identities.areNeeded) this.#respond();
      else this.#respondIdentified(identities.of(this.#call));
    } catch (error) {
      failRead(this.#call, error);
    }
  }

  #respondIdentified(found: AuthInfo | undefined | Promise<AuthInfo | undefined>): void {
    if (!(found instanceof Promise)) {
      this.#respondPermitted(found);
      return;
    }
    // All reads that waited for one login go on at once, so they need time slices again.
    const { readQueue } = this.#options;
    found
      .then((who) => queueRead(this.#call, readQueue, () => this.#respondPermitted(who)))
      .catch((error: unknown) => failRead(this.#call, error));
  }

  #respondPermitted(who: AuthInfo = NOBODY): void {
    const { auth } = this.#options.opened;
    const key = this.bytes.subarray(this.start, this.end);
    refuse(auth.accessRefusal(who, "read", { key, rangeEnd: NO_BYTES }) ?? auth.staleRefusal(who));
    this.#respond();
  }

  #respond(): void {
    const { responder, opened, readQueue } = this.#options;
    const { store } = opened;
    const isFound = store.readLatest(this, record);
    const bytes = isFound ? record.end - record.start : 0;
    if (bytes > COPIED_RECORD_BYTES_MAX) this.#respondAsRange();
    else if (bytes > ALWAYS_SENT_BYTES && isQueueFull(this.#call)) this.#respondLater(readQueue);
    else responder.respondRecord(this.#call, store.currentRevision, isFound ? record : undefined);
    // Drop the reference to the cache's memory, so that an idle member can reclaim it.
    record.bytes = NO_BYTES;
  }

  #respondAsRange(): void {
    const request = decodeRangeRequest(this.bytes);
    new StoreRead(this.#call, { query: RANGE, request }, this.#options).fetched();
  }

  /** A separate method, or `#respond` would allocate the closure's context on every call. */
  #respondLater(workQueue: WorkQueue): void {
    queueRead(this.#call, workQueue, () => this.fetched());
  }

  failed(error: ApiError): void {
    fail(this.#call, error);
  }
}

/**
 * Records up to this size never wait for space in the send buffer. Over all streams of a connection
 * they add up to at most 256 MiB.
 */
const ALWAYS_SENT_BYTES = 4_096;

/**
 * A longer record is read like a range: through the work queue, and into pooled memory.
 * Source: 2,000 reads of 1 MB held up the event loop for 1.4 s, each with a copy of its own.
 */
const COPIED_RECORD_BYTES_MAX = 64 * 1024;

/** The heap of a decoded range of a transaction. Source: an estimate. */
const DECODED_OP_BYTES = 400;
/** Shorter transactions are covered by the transport's budget for requests. */
const UNCOUNTED_OPS_MAX = 4;

const NO_BYTES = new Uint8Array(0);

const record: LatestRecord = {
  bytes: NO_BYTES,
  start: 0,
  end: 0,
  bytesMax: COPIED_RECORD_BYTES_MAX,
};
