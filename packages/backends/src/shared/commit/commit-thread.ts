import type { EngineThread } from "../thread/engine-thread.ts";
import { type AnyOps, packOps } from "./packed-ops.ts";
import type { CommitRequest } from "./serve-commits.ts";

/**
 * Sends commits to a thread whose script calls `serveCommits`. That thread computes the checksums,
 * calls the engine and waits for the disk. The store's own thread only packs the bytes.
 */
export class CommitThread<Work, Result> {
  readonly thread: EngineThread;

  constructor(thread: EngineThread) {
    this.thread = thread;
  }

  /** Resolves when the commit is synced. The operations are copied at once. */
  commit(ops: AnyOps): Promise<Result> {
    const { memory, length } = packOps(ops);
    const packed = memory.buffer as ArrayBuffer;
    return this.#ask({ kind: "commit", packed, length }, [packed]);
  }

  /** Sends an engine-specific request, which runs in order with the commits. */
  ask(work: Work): Promise<Result> {
    return this.#ask({ kind: "work", work });
  }

  /** Waits for earlier requests, then ends the thread. */
  close(): Promise<void> {
    return this.thread.close();
  }

  #ask(request: CommitRequest<Work>, transfer?: ArrayBuffer[]): Promise<Result> {
    return this.thread.ask(request, transfer) as Promise<Result>;
  }
}
