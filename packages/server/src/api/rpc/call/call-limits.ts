import { ApiError, apiError, hasMoreItems, REQUEST_LISTS } from "@kvorum/api";
import { Status } from "@kvorum/grpc";

/** What a call takes of the heap beyond what the transport counts for every request. */
interface Cost {
  readonly callBytes: number;
  /** For each byte of its request, which it decodes or copies. */
  readonly requestFactor: number;
}

const KV = "/etcdserverpb.KV";
const TXN = `${KV}/Txn`;

/** These keep their requests encoded, or only for a moment. */
const FREE: Cost = { callBytes: 0, requestFactor: 0 };
/** A waiter has a watch and a key of its own, and both repeat the name. Source: an estimate. */
const WAITER: Cost = { callBytes: 8_192, requestFactor: 4 };
/** A string takes up to two bytes for each byte of UTF-8. */
const OTHER: Cost = { callBytes: 0, requestFactor: 2 };

const COSTS: Readonly<Record<string, Cost>> = {
  [`${KV}/Range`]: FREE,
  [`${KV}/Put`]: FREE,
  [`${KV}/DeleteRange`]: FREE,
  [TXN]: FREE,
  [`${KV}/RangeStream`]: { callBytes: 4_096, requestFactor: 2 },
  "/etcdserverpb.Lease/LeaseKeepAlive": FREE,
  // Its watchers have a budget of their own.
  "/etcdserverpb.Watch/Watch": { callBytes: 2_048, requestFactor: 0 },
  "/v3lockpb.Lock/Lock": WAITER,
  "/v3electionpb.Election/Campaign": WAITER,
  "/v3electionpb.Election/Observe": WAITER,
};

/** The transport's count covers this much, so that small calls are served when the budget is spent. */
const UNCOUNTED_BYTES_MAX = 1_024;

const SPENT_TEXT =
  "the member has no memory for more open calls of this kind: close some, or give it more memory";

/** The limits of one method. Each function throws an ApiError if the call must be refused. */
export interface MethodLimits {
  /** Call it when the call begins. */
  begin(call: object): void;
  /** Call it before anything decodes a message of the call. Also throws WireError. */
  take(call: object, message: Uint8Array): void;
}

/** Bounds the heap that requests take once they are decoded, and that waiting calls hold. */
export class CallLimits {
  readonly #itemsMax: number;
  readonly #bytesMax: number;
  readonly #held = new Map<object, number>();
  usedBytes = 0;

  /**
   * @param limits.itemsMax items in all lists of one request
   * @param limits.bytesMax heap of all open calls
   */
  constructor(limits: { readonly itemsMax: number; readonly bytesMax: number }) {
    this.#itemsMax = limits.itemsMax;
    this.#bytesMax = limits.bytesMax;
  }

  /** @returns undefined for a method that needs no check */
  forMethod(path: string): MethodLimits | undefined {
    const cost = COSTS[path] ?? OTHER;
    const lists = REQUEST_LISTS[path];
    if (cost === FREE && lists === undefined) return undefined;
    return {
      begin: (call) => this.charge(call, cost.callBytes),
      take: (call, message) => {
        if (lists !== undefined && hasMoreItems(message, lists, this.#itemsMax)) {
          throw apiError(path === TXN ? "tooManyOps" : "requestTooLarge");
        }
        this.charge(call, cost.requestFactor * message.length);
      },
    };
  }

  /**
   * Counts heap that the call holds until `release`. A call that is alone always fits.
   * @throws ApiError if the budget is spent
   */
  charge(call: object, bytes: number): void {
    if (bytes <= UNCOUNTED_BYTES_MAX) return;
    const heldBytes = this.#held.get(call) ?? 0;
    if (this.usedBytes > heldBytes && this.usedBytes + bytes > this.#bytesMax) {
      throw new ApiError(Status.RESOURCE_EXHAUSTED, SPENT_TEXT);
    }
    this.#held.set(call, heldBytes + bytes);
    this.usedBytes += bytes;
  }

  /** The call has ended. */
  release(call: object): void {
    const bytes = this.usedBytes === 0 ? undefined : this.#held.get(call);
    if (bytes === undefined) return;
    this.#held.delete(call);
    this.usedBytes -= bytes;
  }
}
