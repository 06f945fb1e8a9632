import { ApiError } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import { type WatchAccount, watchLimits } from "@kvorum/mvcc";
import type { ClientMemory } from "../../../shared/admission/client-memory.ts";
import { Holders } from "../../../shared/admission/holders.ts";
import { serverLimits } from "../../../shared/limits.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import type { CallHook, HookedCall } from "./call-hook.ts";
import { WatchingPeers } from "./watching-peers.ts";

/** What a client can have its own maximum of. */
export type Counted = "leases" | "watches";

/** The maximums of single clients. They are asked at each request, so they may change. */
export interface CountLimits {
  /** @returns undefined if the client has no maximum */
  maxOf(kind: Counted, client: string): number | undefined;
  /** A request was refused at the client's maximum. */
  refused(kind: Counted, client: string): void;
}

export interface StreamAccount extends WatchAccount {
  /**
   * Call it before a new watch. If that would be refused, it closes the client's dead connections.
   * @returns undefined if there is nothing to wait for
   */
  reclaim(keyBytes: number): Promise<unknown> | undefined;
}

/** A stream waits for its client's other connections at most this often. Own figure. */
const RECLAIM_INTERVAL_MS = 10_000;

export interface ClientSharesOptions {
  readonly clock: Clock;
  readonly memory: ClientMemory;
  readonly opened: Pick<OpenedStore, "lessor" | "grantedLeases">;
  readonly hook: Pick<CallHook, "clientOf">;
  /** Absent: only the memory limits a client. */
  readonly limits?: CountLimits | undefined;
}

/** Counts each client's leases and watches at this member, and admits new ones. */
export class ClientShares {
  readonly #options: ClientSharesOptions;
  readonly #watches = new Holders();
  readonly #watcherBytes = new Holders();
  /** The size of the watches that wait in `reclaim`. They hold their requests meanwhile. */
  readonly #waitingBytes = new Holders();
  readonly #peers: WatchingPeers;

  constructor(options: ClientSharesOptions) {
    this.#options = options;
    this.#peers = new WatchingPeers(options.clock);
    const { memory, opened } = options;
    memory.track("watchers", { holders: this.#watcherBytes });
    memory.track("leases", {
      holders: opened.grantedLeases.holders,
      bytesEach: serverLimits.leaseBytes,
      usedBytes: () => this.#leaseCount() * serverLimits.leaseBytes,
    });
  }

  /** Each client's present count. */
  holdersOf(kind: Counted): Pick<Holders, "of" | "entries"> {
    return kind === "watches" ? this.#watches : this.#options.opened.grantedLeases.holders;
  }

  /**
   * Leases are on the heap, and a member with too many could not start again.
   * @returns the client that the lease is to be counted for
   * @throws ApiError if that client may not have another lease
   */
  admitLease(call: HookedCall): string {
    const { hook, memory } = this.#options;
    const client = hook.clientOf(call);
    const refusal = this.#maximumRefusal("leases", client);
    if (refusal !== undefined) throw new ApiError(Status.RESOURCE_EXHAUSTED, refusal);
    if (memory.admits("leases", client, serverLimits.leaseBytes)) return client;
    const text = `too many leases: the member's memory allows ${this.#leaseCount()}; revoke some, or give it more memory`;
    throw new ApiError(Status.RESOURCE_EXHAUSTED, text);
  }

  /**
   * The account of one watch stream. The client is named at the stream's first watch, when its token
   * has been verified, and keeps that name after the token expires.
   */
  watchAccountOf(call: HookedCall): StreamAccount {
    const { clock, memory, limits } = this.#options;
    let reclaimedMs = Number.NEGATIVE_INFINITY;
    let named: string | undefined;
    const client = () => (named ??= this.#options.hook.clientOf(call));
    return {
      refusalOf: (bytes) => this.#watchRefusal(client(), bytes),
      add: ({ watches, bytes }) => {
        this.#watches.add(client(), watches);
        this.#watcherBytes.add(client(), bytes);
        this.#peers.add(client(), call.peer, watches);
      },
      reclaim: (keyBytes) => {
        const max = limits?.maxOf("watches", client()) ?? Number.POSITIVE_INFINITY;
        const bytes = watchLimits.watcherBytes + keyBytes;
        const fits = this.#watches.of(client()) < max && memory.admits("watchers", client(), bytes);
        if (fits || clock.nowMs() < reclaimedMs + RECLAIM_INTERVAL_MS) return undefined;
        return this.#awaitProbes(client(), call, bytes)?.then(() => (reclaimedMs = clock.nowMs()));
      },
    };
  }

  /** No more watches wait than would fit if all of the client's connections were dead. */
  #awaitProbes(client: string, call: HookedCall, bytes: number): Promise<unknown> | undefined {
    if (this.#waitingBytes.of(client) >= this.#watcherBytes.of(client)) return undefined;
    const probed = this.#peers.probe(client, call.peer);
    if (probed !== undefined) this.#waitingBytes.add(client, bytes);
    return probed?.then(() => this.#waitingBytes.add(client, -bytes));
  }

  #watchRefusal(client: string, bytes: number): string | undefined {
    const refusal = this.#maximumRefusal("watches", client);
    if (refusal !== undefined || this.#options.memory.admits("watchers", client, bytes)) {
      return refusal;
    }
    return "the member has no memory for more watches: cancel some, or give it more memory";
  }

  #leaseCount(): number {
    const { lessor, grantedLeases } = this.#options.opened;
    return lessor.counters.leases + grantedLeases.inFlightCount;
  }

  #maximumRefusal(kind: Counted, client: string): string | undefined {
    const { limits } = this.#options;
    const max = limits?.maxOf(kind, client);
    if (max === undefined || this.holdersOf(kind).of(client) < max) return undefined;
    limits!.refused(kind, client);
    const remedy = `${kind === "leases" ? "revoke" : "cancel"} some, or raise its limit`;
    return `too many ${kind}: client ${JSON.stringify(client)} may have ${max} at this member; ${remedy}`;
  }
}
