import { runInThisContext } from "node:vm";
import { LMDB_EXIT_WAIT_MS } from "../limits.ts";

/**
 * Lets the commit thread end its transaction before the process exits. Node can stop a thread at
 * any line. lmdb-js then cleans up under a lock that the open transaction holds, so the exit would
 * deadlock. Source: `cleanupStrayTxns` in its env.cpp.
 */
export class ExitGate {
  /** All open gates of the process, so that one exit listener serves any number of stores. */
  static readonly #open = new Set<ExitGate>();
  /** For `passGate` in the thread. */
  readonly cells = new Int32Array(new SharedArrayBuffer(8));

  constructor() {
    if (ExitGate.#open.add(this).size === 1) realProcess().on("exit", ExitGate.#shutAll);
  }

  /** The thread has ended. */
  release(): void {
    ExitGate.#open.delete(this);
    if (ExitGate.#open.size === 0) realProcess().off("exit", ExitGate.#shutAll);
  }

  static #shutAll(): void {
    for (const { cells } of ExitGate.#open) Atomics.store(cells, IS_SHUT, 1);
    for (const { cells } of ExitGate.#open) Atomics.wait(cells, IS_WORKING, 1, LMDB_EXIT_WAIT_MS);
  }
}

/** Jest gives tests a copy of `process` that never emits `exit`. */
function realProcess(): NodeJS.Process {
  return runInThisContext("process");
}

/** In the thread: does the work, or waits for the end of the process if that has begun. */
export function passGate<Result>(cells: Int32Array, work: () => Result): Result {
  Atomics.store(cells, IS_WORKING, 1);
  try {
    if (Atomics.load(cells, IS_SHUT) === 0) return work();
  } finally {
    Atomics.store(cells, IS_WORKING, 0);
    Atomics.notify(cells, IS_WORKING);
  }
  for (;;) Atomics.wait(cells, IS_SHUT, 1);
}

const IS_SHUT = 0;
const IS_WORKING = 1;
