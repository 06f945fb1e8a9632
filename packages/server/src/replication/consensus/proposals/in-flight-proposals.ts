import { Fifo } from "@kvorum/base";
import { serverLimits } from "../../../shared/limits.ts";
import type { Proposals } from "./sent-proposals.ts";

/** Large requests queue in their own lane, so that they don't block small ones. */
export function isLarge({ length }: Uint8Array): boolean {
  return length > serverLimits.smallProposalBytesMax;
}

interface Batch {
  readonly lastId: number;
  readonly count: number;
  readonly bytes: number;
  readonly largeBytes: number;
  readonly takenMs: number;
}

/**
 * Counts this member's in-flight proposals and their bytes: accepted by the core, not yet applied.
 * They count even after they have timed out, because their entries stay in memory.
 */
export class InFlightProposals {
  readonly #batches = new Fifo<Batch>();
  /** The entries of large requests. The request's size decides the lane; its entry is longer. */
  readonly #large = new WeakSet<Uint8Array>();
  #count = 0;
  #bytes = 0;
  #largeBytes = 0;
  #lastTakenMs = 0;

  get count(): number {
    return this.#count;
  }

  /** When the core accepted the newest proposal. */
  get lastTakenMs(): number {
    return this.#lastTakenMs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The part of `bytes` that is in large proposals. */
  get largeBytes(): number {
    return this.#largeBytes;
  }

  /** `data` is the entry for `request`. */
  encoded(request: Uint8Array, data: Uint8Array): void {
    if (isLarge(request)) this.#large.add(data);
  }

  add({ ids, data, bytes }: Proposals, takenMs: number): void {
    let largeBytes = 0;
    for (const each of data) if (isLarge(each) && this.#large.has(each)) largeBytes += each.length;
    const count = ids.length;
    this.#batches.push({ lastId: ids[count - 1]!, count, bytes, largeBytes, takenMs });
    this.#lastTakenMs = takenMs;
    this.#count += count;
    this.#bytes += bytes;
    this.#largeBytes += largeBytes;
  }

  /** Earlier ids were applied or lost. A lost one that the transport repeats is not counted. */
  applied(id: number): void {
    while (this.#batches.length > 0 && this.#batches.first!.lastId <= id) this.#shift();
  }

  /** Stops counting the proposals that were taken before `ms`, since they may have been lost. */
  forgetBefore(ms: number): void {
    while (this.#batches.length > 0 && this.#batches.first!.takenMs < ms) this.#shift();
  }

  #shift(): void {
    const { count, bytes, largeBytes } = this.#batches.shift()!;
    this.#count -= count;
    this.#bytes -= bytes;
    this.#largeBytes -= largeBytes;
  }
}
