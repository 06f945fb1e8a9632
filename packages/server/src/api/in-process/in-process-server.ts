import { apiError } from "@kvorum/api";
import { assert, type Clock, Fifo } from "@kvorum/base";
import type { InProcessCarrier, StreamOwner } from "@kvorum/client/relay";
import type { MethodTable, TransportLimits } from "@kvorum/grpc";
import { createInnerPeer } from "../../shared/http/inner-peer.ts";
import { InProcessCall, type InProcessHost } from "./in-process-call.ts";

export interface InProcessServerOptions {
  /** The same guarded methods that the gRPC server has. */
  readonly methods: MethodTable;
  readonly clock: Clock;
  /** Limit on the encoded size of one request. */
  readonly messageBytesMax: number;
  readonly limits: TransportLimits;
}

/**
 * Calls begin for this long in one turn of the event loop, which includes the callers' own work
 * between them. The count bounds a turn under fake timers, whose time stands still. Own figures.
 */
const TURN = { ms: 2, callsMax: 2_000 } as const;

/** Unary calls in flight; more wait. Source: as many as the client opens on a connection. */
const OPEN_CALLS_MAX = 1_000;

/** Short responses share a buffer of this size, which one that is kept holds. Source: Node's pool. */
const SLAB_BYTES = 8 * 1024;

/**
 * Serves clients in the member's own process. Like the gRPC server it takes encoded requests to the
 * guarded methods, but without a socket.
 *
 * A unary call begins in a microtask, so a read needs no turn of the event loop. A loop of such
 * reads would never let timers and sockets run. So once a turn's time is spent, calls wait for the
 * next turn.
 */
export class InProcessServer {
  readonly #options: InProcessServerOptions;
  readonly #waiting = new Fifo<InProcessCall>();
  /** The unary calls that have begun and not ended, and the bytes of their requests. */
  #openCalls = 0;
  #openBytes = 0;
  #isRunDue = false;
  #turnEndMs: number | undefined;
  #turnCalls = 0;
  #onDrained: (() => void) | undefined;

  constructor(options: InProcessServerOptions) {
    this.#options = options;
  }

  /** The way to this member for one client. @param onClosed is called when the client closes */
  connect(onClosed: () => void): InProcessCarrier {
    const calls: InProcessCall[] = [];
    const host: InProcessHost = {
      ...this.#options,
      peer: createInnerPeer("in-process"),
      allocate: slabAllocator(),
      queue: (call) => this.#queue(call),
      ended: (call) => this.#ended(call),
      // An array with swaps, since a set costs a tenth of a read's time.
      forget(call) {
        const last = calls.pop()!;
        if (last === call) return;
        last.position = call.position;
        calls[call.position] = last;
      },
    };
    return {
      open: (owner: StreamOwner) => {
        const method = this.#options.methods.get(owner.path);
        assert(method !== undefined, "a member serves each method of its own client");
        const call = new InProcessCall(owner, method, host);
        call.position = calls.push(call) - 1;
        return call;
      },
      close() {
        onClosed();
        return calls.map(({ owner }) => owner);
      },
    };
  }

  /** Refuses new unary calls, and resolves when the others have ended. The guard ends streams. */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      this.#runSoon();
    });
  }

  #queue(call: InProcessCall): void {
    if (this.#onDrained !== undefined) {
      call.refuse(apiError("stopped"));
      return;
    }
    this.#waiting.push(call);
    this.#runSoon();
  }

  #ended({ requestBytes }: InProcessCall): void {
    this.#openCalls--;
    this.#openBytes -= requestBytes;
    if (this.#waiting.length > 0 || this.#onDrained !== undefined) this.#runSoon();
  }

  #runSoon(): void {
    if (this.#isRunDue) return;
    this.#isRunDue = true;
    void RESOLVED.then(this.#run);
  }

  readonly #run = (): void => {
    const { clock, limits } = this.#options;
    try {
      while (this.#waiting.length > 0 && this.#openCalls < OPEN_CALLS_MAX) {
        const nowMs = clock.nowMs();
        if (this.#openBytes >= limits.uploadsBytesMax || !this.#hasTime(nowMs)) break;
        const call = this.#waiting.shift()!;
        if (call.cancelled) continue;
        this.#openCalls++;
        this.#openBytes += call.requestBytes;
        call.handle();
      }
    } finally {
      this.#isRunDue = false;
    }
    if (this.#openCalls + this.#waiting.length === 0) this.#onDrained?.();
  };

  #hasTime(nowMs: number): boolean {
    if (this.#turnEndMs === undefined) {
      this.#turnEndMs = nowMs + TURN.ms;
      this.#turnCalls = 0;
      this.#options.clock.soon(this.#nextTurn);
    }
    return nowMs < this.#turnEndMs && this.#turnCalls++ < TURN.callsMax;
  }

  readonly #nextTurn = (): void => {
    this.#turnEndMs = undefined;
    if (this.#waiting.length > 0) this.#runSoon();
  };
}

const RESOLVED = Promise.resolve();

/**
 * Allocates one client's responses. Node's own pool would not do: the store uses it too, and a
 * caller can reach a whole pool through the `buffer` of a value.
 */
function slabAllocator(): (length: number) => Buffer {
  let slab = Buffer.alloc(0);
  let usedBytes = 0;
  return (length) => {
    if (length > SLAB_BYTES / 2) return Buffer.allocUnsafeSlow(length);
    // A caller may have transferred the slab to another thread, which leaves it empty.
    if (usedBytes + length > slab.length) {
      slab = Buffer.alloc(SLAB_BYTES);
      usedBytes = 0;
    }
    usedBytes += length;
    return slab.subarray(usedBytes - length, usedBytes);
  };
}
