import type { Health } from "../common/health.js";
import { ScanThread } from "../common/scan-thread.js";
import { ThreadView } from "../common/thread-view.js";
import type { WorkerData } from "./worker-data.js";

export type ViewParameters = "view" | "close the store";

/**
 * The views of an engine that is given with its module: a thread opens the store once more, and keeps
 * and reads them there, so that a scan of the whole store holds nothing else up. It begins with the
 * first view.
 */
export class ViewThread {
  readonly #workerData: WorkerData;
  #thread: ScanThread | undefined;

  constructor(workerData: WorkerData) {
    this.#workerData = workerData;
  }

  /** The store as it is now; to be called while nothing is written. */
  async view(health: Health, onClose: (view: ThreadView) => void): Promise<ThreadView> {
    if (this.#thread?.isGone) this.#thread = undefined;
    this.#thread ??= new ScanThread({
      // The built file from both the sources and the build: a worker can't run TypeScript.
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
    // A thread that has failed told its views, and has nothing left to close.
    await this.#thread?.openView("close the store" satisfies ViewParameters).catch(() => {});
    await this.#thread?.close();
  }
}
