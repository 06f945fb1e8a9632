import type { ApiError, etcdserverpb, RawResponse } from "@kvorum/api";
import type { UnaryCall } from "@kvorum/grpc";
import { mvccLimits, type RangeReader } from "@kvorum/mvcc";
import type { ReadOwner } from "../../../replication/consensus/read-index.ts";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { refuse } from "../../../state-machine/auth/auth-applier.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import type { RequestRefusals } from "../../../state-machine/auth/request-refusals.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import type { Identities } from "../call/identities.ts";
import { isLocal } from "../concurrency/local-client.ts";
import { queueRead, respondWhenWritable } from "../response/read-admission.ts";
import { fail, failRead, type Responder } from "../response/responder.ts";

export interface StoreReadOptions {
  readonly opened: Pick<OpenedStore, "store" | "auth">;
  readonly identities: Identities;
  readonly refusals: RequestRefusals;
  readonly responder: Responder;
  readonly readQueue: WorkQueue;
}

/** One range or read-only transaction of a call. It reads the store once `ready` is called. */
export class StoreRead<Request> implements ReadOwner, RangeReader {
  readonly #call: UnaryCall;
  readonly #query: Query<Request>;
  readonly #request: Request;
  readonly #options: StoreReadOptions;

  constructor(
    call: UnaryCall,
    { query, request }: { readonly query: Query<Request>; readonly request: Request },
    options: StoreReadOptions,
  ) {
    this.#call = call;
    this.#query = query;
    this.#request = request;
    this.#options = options;
  }

  get cancelled(): boolean {
    return this.#call.cancelled;
  }

  /**
   * A range that would only wait behind other responses is read as it is sent. A transaction is not,
   * since each of its lists would then take a turn of the event loop.
   */
  get allowanceBytes(): number | undefined {
    const { allowanceBytes, peer } = this.#call;
    const waits = this.#query.hasOneList && peer.sendBuffer?.isBacklogged === true;
    if (allowanceBytes === undefined || !waits) return allowanceBytes;
    return Math.min(allowanceBytes, mvccLimits.batchBytes);
  }

  get defersLarge(): boolean | undefined {
    return this.#call.defersLarge;
  }

  /**
   * False for a lock's read: a compaction or a change of users between its time slices would end
   * the lock's wait.
   */
  get sharesTurns(): boolean {
    return this.#options.readQueue.hasSlack && !isLocal(this.#call);
  }

  ready(): void {
    if (!this.#query.gather(this.#options.opened.store, this, this.#request)) this.fetched();
  }

  fetched(): void {
    if (this.#call.cancelled) return;
    try {
      queueRead(this.#call, this.#options.readQueue, (isTrial) => this.#begin(isTrial));
    } catch (error) {
      failRead(this.#call, error);
    }
  }

  failed(error: ApiError): void {
    fail(this.#call, error);
  }

  /**
   * Permissions are checked right before reading: users and roles may change while a read waits.
   */
  #begin(isTrial: boolean): void | Promise<void> {
    const call = this.#call;
    const { identities, responder, readQueue } = this.#options;
    if (!identities.areNeeded)
      return this.#read(isTrial, (found) => responder.respond(call, found));
    const found = identities.of(call);
    if (!(found instanceof Promise)) return this.#readPermitted(isTrial, found);
    // Waiting for a login must not hold one of the few slots.
    found
      .then((who) => queueRead(call, readQueue, (again) => this.#readPermitted(again, who)))
      .catch((error: unknown) => failRead(call, error));
  }

  /** Short reads respond at once; long ones yield to other requests and respond later. */
  #read(isTrial: boolean, respond: (response: RawResponse) => void): void | Promise<void> {
    const { allowanceBytes, defersLarge } = this;
    // A trial run poses as a cancelled reader, so it stops where it would first yield.
    const reader = isTrial ? { cancelled: true, allowanceBytes, defersLarge } : this;
    const response = this.#query.read(this.#options.opened.store, this.#request, reader);
    if (!(response instanceof Promise)) return respond(response);
    if (isTrial) return response.then(() => {});
    return response.then((late) => respondWhenWritable(this.#call, late, respond));
  }

  /** Responds only if users and roles are still the same afterwards. Source: etcd's doSerialize. */
  #readPermitted(isTrial: boolean, who: AuthInfo = NOBODY): void | Promise<void> {
    const { opened, refusals, responder } = this.#options;
    refuse(this.#query.refusal(refusals, who, this.#request));
    return this.#read(isTrial, (response) => {
      refuse(opened.auth.staleRefusal(who));
      responder.respond(this.#call, response);
    });
  }
}

/** What differs between a range and a read-only transaction. */
interface Query<Request> {
  readonly hasOneList: boolean;
  /** @returns whether the read waits for its records to be prefetched */
  gather(store: OpenedStore["store"], read: StoreRead<Request>, request: Request): boolean;
  read(
    store: OpenedStore["store"],
    request: Request,
    reader: RangeReader,
  ): RawResponse | Promise<RawResponse>;
  /** Why this caller may not make the request, if there is a reason. */
  refusal(
    refusals: RequestRefusals,
    who: AuthInfo,
    request: Request,
  ): ReturnType<RequestRefusals["range"]>;
}

export const RANGE: Query<etcdserverpb.RangeRequest> = {
  hasOneList: true,
  gather: (store, read, request) => store.gatherRange(read, request),
  read: (store, request, reader) => store.range(request, reader),
  refusal: (refusals, who, request) => refusals.range(who, request),
};

export const TXN: Query<etcdserverpb.TxnRequest> = {
  hasOneList: false,
  gather: (store, read, request) => store.gatherTxn(read, request),
  read: (store, request, reader) => store.readTxn(request, reader),
  refusal: (refusals, who, request) => refusals.txn(who, request),
};
