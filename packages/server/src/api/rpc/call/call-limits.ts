import { ApiError, apiError, hasMoreItems, REQUEST_LISTS } from "@kvorum/api";
import { Status } from "@kvorum/grpc";
import type { ClientMemory } from "../../../shared/admission/client-memory.ts";
import { Holders } from "../../../shared/admission/holders.ts";
import type { CallHook, HookedCall } from "./call-hook.ts";

/** What a call takes of the heap beyond what the transport counts for every request. */
interface Cost {
  readonly callBytes: number;
  /** For each byte of its request, which it decodes or copies. */
  readonly requestFactor: number;
  /** This many calls of a connection are counted, but served even if the budget is spent. */
  readonly assuredMax?: number;
}

const KV = "/etcdserverpb.KV";
const TXN = `${KV}/Txn`;

/** These keep their requests encoded, or only for a moment. */
const FREE: Cost = { callBytes: 0, requestFactor: 0 };
/** A waiter has a watch and a key of its own, and both repeat the name. Source: an estimate. */
const WAITER: Cost = { callBytes: 8_192, requestFactor: 4 };
/** It may also have a lease, and a write or a range that waits. Source: the heap in a flood of locks. */
const CONTENDER: Cost = { ...WAITER, callBytes: 10_240 };
/** A string takes up to two bytes for each byte of UTF-8. */
const OTHER: Cost = { callBytes: 0, requestFactor: 2 };

const COSTS: Readonly<Record<string, Cost>> = {
  [`${KV}/Range`]: FREE,
  [`${KV}/Put`]: FREE,
  [`${KV}/DeleteRange`]: FREE,
  [TXN]: FREE,
  [`${KV}/RangeStream`]: { callBytes: 4_096, requestFactor: 2 },
  // A refused client's leases would expire. Go's client has one stream, and one for KeepAliveOnce.
  "/etcdserverpb.Lease/LeaseKeepAlive": { callBytes: 2_400, requestFactor: 0, assuredMax: 2 },
  // Its watchers are counted apart, but the transport's part is included: these streams are so
  // many that the two budgets together would exceed the heap. Source: measured in Node 26.
  "/etcdserverpb.Watch/Watch": { callBytes: 3_400, requestFactor: 0 },
  "/v3lockpb.Lock/Lock": CONTENDER,
  "/v3electionpb.Election/Campaign": CONTENDER,
  "/v3electionpb.Election/Observe": WAITER,
};

/** The transport's count covers this much, so that small calls are served when the budget is spent. */
const UNCOUNTED_BYTES_MAX = 1_024;

const SPENT_TEXT =
  "the member has no memory for more open calls of this kind: close some, or give it more memory";

/** The limits of one method. Each function throws an ApiError if the call must be refused. */
export interface MethodLimits {
  /** Call it when the call begins. */
  begin(call: HookedCall): void;
  /** Call it before anything decodes a message of the call. Also throws WireError. */
  take(call: HookedCall, message: Uint8Array): void;
}

/** What one call holds, and the client that it is counted for. */
interface Held {
  readonly client: string;
  bytes: number;
  /** Its connection's count of assured calls, if it is one of them. */
  assured?: { count: number };
}

/** Bounds the heap that requests take once they are decoded, and that waiting calls hold. */
export class CallLimits {
  readonly #itemsMax: number;
  readonly #memory: ClientMemory;
  readonly #hook: Pick<CallHook, "clientOf">;
  readonly #held = new Map<object, Held>();
  readonly #holders = new Holders();
  /** By socket, because each HTTP request has a new `Peer`. */
  readonly #assured = new WeakMap<object, { count: number }>();

  /** @param itemsMax items in all lists of one request */
  constructor(itemsMax: number, memory: ClientMemory, hook: Pick<CallHook, "clientOf">) {
    this.#itemsMax = itemsMax;
    this.#memory = memory;
    this.#hook = hook;
    memory.track("calls", { holders: this.#holders });
  }

  /** @returns undefined for a method that needs no check */
  forMethod(path: string): MethodLimits | undefined {
    const cost = COSTS[path] ?? OTHER;
    const lists = REQUEST_LISTS[path];
    if (cost === FREE && lists === undefined) return undefined;
    return {
      begin: (call) => this.#begin(call, cost),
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
  charge(call: HookedCall, bytes: number): void {
    if (bytes <= UNCOUNTED_BYTES_MAX) return;
    const held = this.#heldBy(call);
    if (this.#holders.total > held.bytes && !this.#memory.admits("calls", held.client, bytes)) {
      throw new ApiError(Status.RESOURCE_EXHAUSTED, SPENT_TEXT);
    }
    this.#hold(call, held, bytes);
  }

  #begin(call: HookedCall, { callBytes, assuredMax }: Cost): void {
    const assured = assuredMax && this.#assured.getOrInsert(call.peer.socket, { count: 0 });
    if (assured && assured.count < assuredMax) {
      assured.count++;
      this.#hold(call, { ...this.#heldBy(call), assured }, callBytes);
    } else this.charge(call, callBytes);
  }

  #heldBy(call: HookedCall): Held {
    return this.#held.get(call) ?? { client: this.#hook.clientOf(call), bytes: 0 };
  }

  #hold(call: HookedCall, held: Held, bytes: number): void {
    this.#held.set(call, held);
    held.bytes += bytes;
    this.#holders.add(held.client, bytes);
  }

  /** The call has ended. */
  release(call: object): void {
    const held = this.#held.size === 0 ? undefined : this.#held.get(call);
    if (held === undefined) return;
    this.#held.delete(call);
    if (held.assured !== undefined) held.assured.count--;
    this.#holders.add(held.client, -held.bytes);
  }
}
