import type { EngineThread } from "../thread/engine-thread.ts";
import { ScanThread } from "./scan-thread.ts";

/**
 * A store's scan thread, started on first use, since a store that is only written needs none. It is
 * started again if it has failed or was ended.
 */
export class LazyScanThread {
  readonly #start: () => EngineThread;
  #scans: ScanThread | undefined;

  constructor(start: () => EngineThread) {
    this.#start = start;
  }

  /** Undefined before the first use. */
  get started(): EngineThread | undefined {
    return this.#scans?.thread;
  }

  /** @throws Error as `startThread` does */
  get(): ScanThread {
    if (this.#scans === undefined || this.#scans.thread.isGone) {
      this.#scans = new ScanThread(this.#start());
    }
    return this.#scans;
  }

  /** Ends the thread unless it has work in flight. Call it only while no view is open. */
  endIfIdle(): void {
    if (this.started?.isIdle && !this.started.isGone) void this.started.terminate();
  }
}
