import type { MessagePort } from "node:worker_threads";
import { toBackendError } from "../errors/backend-errors.js";
import { sentError } from "../errors/sent-error.js";
import type { BackendError } from "../port.js";
import type { CommitAnswer, CommitRequest, CommitWarning } from "./commit-messages.js";

/** A store inside the committing thread; all calls are synchronous. */
export interface ServedStore<Work, Result> {
  /** Makes a commit of packed operations durable. */
  commit(packed: Buffer): Result;
  work(work: Work): Result;
  close(): void;
}

/** Returns a function that sends warnings from the commit thread to the server log. */
export function warnThrough(port: MessagePort): (message: string) => void {
  return (warning) => port.postMessage({ warning } satisfies CommitWarning);
}

/**
 * The worker's side of `CommitThread`. After the first failure, later requests are refused with the
 * same error, because they were sent without knowledge of it.
 * @param file what to name in errors
 */
export function serveCommits<Work, Result>(
  port: MessagePort,
  file: string,
  store: ServedStore<Work, Result>,
): void {
  let failure: BackendError | undefined;
  const send = (answer: CommitAnswer<Result>, transfer: ArrayBuffer[] = []): void =>
    port.postMessage(answer, transfer);
  const run = (request: Exclude<CommitRequest<Work>, { kind: "close" }>): Result => {
    if (failure !== undefined) throw failure;
    if (request.kind === "work") return store.work(request.work);
    return store.commit(Buffer.from(request.packed, 0, request.length));
  };
  port.on("message", (request: CommitRequest<Work>) => {
    const { id, kind } = request;
    try {
      if (kind === "close") {
        store.close();
        send({ id, closed: true });
        port.close();
        return;
      }
      const result = run(request);
      if (kind === "commit") send({ id, result, packed: request.packed }, [request.packed]);
      else send({ id, result });
    } catch (error) {
      failure ??= toBackendError(error, file);
      send({ id, error: sentError(failure, file) });
    }
  });
}
