import type { MessagePort } from "node:worker_threads";
import type { BackendError } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { TaskQueue } from "../lifecycle/task-queue.ts";
import { type Request, respond } from "../thread/messages.ts";

export type CommitRequest<Work> =
  /** The first `length` bytes of `packed` are the operations. */
  | { readonly kind: "commit"; readonly packed: ArrayBuffer; readonly length: number }
  /** An engine-specific request. */
  | { readonly kind: "work"; readonly work: Work }
  | { readonly kind: "close" };

/** A store inside the commit thread. Its calls run one at a time. */
export interface ServedStore<Work, Result> {
  /** Makes a commit of packed operations durable. */
  commit(packed: Buffer): Result | Promise<Result>;
  work(work: Work): Result | Promise<Result>;
  close(): unknown;
  /** Whether commits may go on after this work has failed. Default: no. */
  survives?(work: Work, error: BackendError): boolean;
  /** Translates what the calls throw. Default: `toBackendError`. */
  readonly toError?: (error: unknown, file: string) => BackendError;
  /** The store may keep parts of `packed`, so that buffer has to stay in this thread. */
  readonly keepsPacked?: boolean;
}

/**
 * The worker's side of `CommitThread`. It runs the requests in order. After the first failure,
 * later requests are refused with the same error, because they were sent without knowledge of it.
 * @param file the path to name in errors
 * @returns the queue of the requests, for other work that must not overlap a commit
 */
export function serveCommits<Work, Result>(
  port: MessagePort,
  file: string,
  store: ServedStore<Work, Result>,
): TaskQueue {
  const { toError = toBackendError, keepsPacked = false } = store;
  const queue = new TaskQueue();
  let failure: BackendError | undefined;

  async function run(request: CommitRequest<Work>): Promise<unknown> {
    try {
      if (request.kind === "close") return void (await store.close());
      if (failure !== undefined) throw failure;
      if (request.kind === "work") return await store.work(request.work);
      return await store.commit(Buffer.from(request.packed, 0, request.length));
    } catch (cause) {
      const error = toError(cause, file);
      if (request.kind !== "work" || !store.survives?.(request.work, error)) failure ??= error;
      throw error;
    }
  }

  port.on("message", (request: Request<CommitRequest<Work>>) => {
    const { id, kind } = request;
    // The thread may serve scans as well.
    if (kind !== "commit" && kind !== "work" && kind !== "close") return;
    const packed = kind === "commit" && !keepsPacked ? request.packed : undefined;
    void queue.run(() => respond(port, { id, file, packed }, () => run(request)));
  });
  return queue;
}
