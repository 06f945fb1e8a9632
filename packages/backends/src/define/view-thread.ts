import type { Health } from "../lifecycle/health.js";
import { ScanThread } from "../scan/scan-thread.js";
import { ThreadView } from "../scan/thread-view.js";
import type { WorkerData } from "./worker-data.js";

export type ViewParameters = "view" | "close the store";

/**
 * Runs the views of an engine that has a `module` in a worker thread, so that a full scan blocks
 * nothing else. The thread starts with the first view, and opens the store again.
 */
export class ViewThread {
  readonly #workerData: WorkerData;
  #thread: ScanThread | undefined;

  constructor(workerData: WorkerData) {
    this.#workerData = workerData;
  }

  /** A view of the current state. Call it only while no write is in flight. */
  async view(health: Health, onClose: (view: ThreadView) => void): Promise<ThreadView> {
    if (this.#thread?.isGone) this.#thread = undefined;
    this.#thread ??= new ScanThread({
      // Always the built file, even when run from source: a worker can't run TypeScript.
      script: new URL("../../dist/define/view-worker.js", import.meta.url),
      workerData: this.#workerData,
      file: this.#workerData.directory,
      reusesMemory: true,
    });
    const thread = this.#thread;
    const number = await thread.openView("view" satisfies ViewParameters);
    return new ThreadView({ thread, number, health, onClose });
  }

  async close(): Promise<void> {
    // A failed thread has already notified its views, and has nothing left to close.
    await this.#thread?.openView("close the store" satisfies ViewParameters).catch(() => {});
    await this.#thread?.close();
  }
}
