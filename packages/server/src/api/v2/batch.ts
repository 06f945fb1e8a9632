import type { etcdserverpb } from "@kvorum/api";
import type { V2Event } from "./event.ts";
import type { Basis } from "./key-change.ts";
import { v2Limits } from "./limits.ts";
import { operationsOf, trimmingOf, txnOf } from "./records.ts";
import { effectsOf, heapBytesOf } from "./tree.ts";

/** What one transaction may hold. */
export interface BatchLimits {
  /** --max-txn-ops */
  readonly txnOpsMax: number;
  /** --max-request-bytes */
  readonly requestBytesMax: number;
  /** Heap of the keys above which changes that add to them are refused. */
  readonly keysBytesMax: number;
}

/** Besides its changes, a transaction puts the index and has one operation for `Fairness`. */
const FRAME_OPS = 2;
/** An upper bound for those, the trimming, the comparison, the failure branch and the proposal's header. */
const FRAME_BYTES = 512;
/** An upper bound for the tags and lengths of one operation. */
const OPERATION_BYTES = 24;

/**
 * The changes that share one v3 transaction, each with its own index and event. All are decided on
 * the same tree, so none may depend on an earlier one.
 */
export class Batch {
  readonly events: V2Event[] = [];
  readonly #start: Basis;
  readonly #limits: BatchLimits;
  readonly #firstKeptIndex: number;
  readonly #operations: etcdserverpb.RequestOp[] = [];
  /** The paths of the nodes that the events put or remove. */
  readonly #written = new Set<string>();
  /** The directories that contain those nodes, at any depth. */
  readonly #containing = new Set<string>();
  #bytes = FRAME_BYTES;
  /** An upper bound, since it ignores what the events free. */
  #addedHeapBytes = 0;

  /** @param keptEvents how many of the earlier events stay in the store */
  constructor(start: Basis, limits: BatchLimits, keptEvents: number) {
    this.#start = start;
    this.#firstKeptIndex = start.index + 1 - keptEvents;
    this.#limits = limits;
  }

  /** What the next change is decided on. Its index counts the events so far. */
  get basis(): Basis {
    const { tree, index, nowMs } = this.#start;
    return { tree, index: index + this.events.length, nowMs };
  }

  /** @param lastJump as in `V2Access` */
  txn(lastJump: number): etcdserverpb.TxnRequest {
    const index = { before: this.#start.index, after: this.basis.index, lastJump };
    // A change that needs all operations leaves the trimming to the next one.
    const spareOps = Math.max(0, this.#limits.txnOpsMax - FRAME_OPS - this.#operations.length);
    const trimming = this.#trimmingAt(index.after).slice(0, spareOps);
    return txnOf(index, [...trimming, ...this.#operations]);
  }

  /** Whether an event writes `path`, a directory that contains it, or a node inside it. */
  affects(path: string): boolean {
    if (this.events.length === 0) return false;
    return this.#written.has(path) || this.#containing.has(path) || this.writesParentOf(path);
  }

  /** Whether an event writes a directory that contains `path`, at any depth. */
  writesParentOf(path: string): boolean {
    return parentsOf(path).some((parent) => this.#written.has(parent));
  }

  /**
   * Adds an event that was decided on `basis`. The first is always added. So a change that exceeds
   * a limit goes alone, and its refusal concerns no other.
   * @returns false, without adding it, if the batch is full
   */
  add(event: V2Event): boolean {
    const effects = effectsOf(this.#start.tree, event);
    const operations = operationsOf(event, effects);
    const bytes = operations.reduce((sum, operation) => sum + bytesOf(operation), 0);
    if (this.events.length > 0 && !this.#fits(operations, bytes)) return false;
    this.events.push(event);
    this.#operations.push(...operations);
    this.#bytes += bytes;
    for (const node of effects.put) this.#addedHeapBytes += heapBytesOf(node);
    for (const { path } of effects.removed === undefined ? effects.put : [effects.removed]) {
      this.#written.add(path);
      for (const parent of parentsOf(path)) this.#containing.add(parent);
    }
    return true;
  }

  #trimmingAt(lastIndex: number): etcdserverpb.RequestOp[] {
    return trimmingOf({ start: this.#firstKeptIndex, end: lastIndex + 1 });
  }

  #fits(operations: readonly etcdserverpb.RequestOp[], bytes: number): boolean {
    const { txnOpsMax, requestBytesMax, keysBytesMax } = this.#limits;
    const { heapBytes } = this.#start.tree;
    // The next change must be decided on a tree that shows that the memory is full.
    const fillsMemory =
      heapBytes < keysBytesMax && heapBytes + this.#addedHeapBytes >= keysBytesMax;
    const frameOps = FRAME_OPS + this.#trimmingAt(this.basis.index + 1).length;
    return (
      !fillsMemory &&
      frameOps + this.#operations.length + operations.length <= txnOpsMax &&
      this.#bytes + bytes <= Math.min(requestBytesMax, v2Limits.batchBytesMax)
    );
  }
}

/** For "/a/b", these are the root "" and "/a". */
function parentsOf(path: string): string[] {
  const parents: string[] = [];
  for (let at = path.indexOf("/"); at >= 0; at = path.indexOf("/", at + 1)) {
    parents.push(path.slice(0, at));
  }
  return parents;
}

function bytesOf({ request }: etcdserverpb.RequestOp): number {
  if (request?.$case === "requestPut") {
    return OPERATION_BYTES + request.value.key.length + request.value.value.length;
  }
  // A deletion's range end is no longer than its key.
  const keyBytes = request?.$case === "requestDeleteRange" ? request.value.key.length : 0;
  return OPERATION_BYTES + 2 * keyBytes;
}
