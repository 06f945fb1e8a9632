import type { MessagePort } from "node:worker_threads";

/**
 * An IO thread makes one blocking call at a time. The two sides take turns through one shared cell,
 * which wakes them some 30 µs sooner than a pair of messages does:
 *
 *     Starting --> Idle --event loop--> Write or Call --thread--> Idle      Ended, after its exit
 *
 * A write, which every put waits for, is wholly in shared memory. Any other call, a result and an
 * error are messages, which the receiver takes from the port when its turn comes.
 */
export const State = { Starting: 0, Idle: 1, Write: 2, Call: 3, Ended: 4 } as const;

/**
 * A longer read or write takes several calls. Only the pages that were used take memory.
 * Source: the WAL's batch of 400 puts of 10 kB.
 */
export const SHARED_BYTES = 4 * 1024 * 1024;

export interface IoThreadData {
  readonly port: MessagePort;
  readonly state: Int32Array<SharedArrayBuffer>;
  /** The descriptor, length and position of a write. */
  readonly write: Float64Array<SharedArrayBuffer>;
  /** What is to be written, or has been read. */
  readonly bytes: Uint8Array<SharedArrayBuffer>;
}

/** The synchronous twin of a function of `node:fs` or `node:zlib`, or one of the thread's own. */
export interface Call {
  readonly module: "node:fs" | "node:zlib" | "own";
  readonly name: string;
  readonly args: readonly unknown[];
}

/** An error is sent as its fields, because a cloned one would lose its `code`. */
export type Outcome =
  { readonly result: unknown } | { readonly error: { readonly message: string } };

/** Copies a view, since a message would take along the whole buffer below it. */
export function detached(value: unknown, transfer: ArrayBuffer[]): unknown {
  if (!ArrayBuffer.isView(value)) return value;
  const copy = new Uint8Array(value as Uint8Array);
  transfer.push(copy.buffer);
  return copy;
}
