import { ApiError, apiErrorText } from "@kvorum/api";
import type { MainRevision, Term } from "@kvorum/base";
import { Status } from "@kvorum/grpc";

/** What a member knows of its history, so that no watch resumes in another one. */
export interface WatchHistory {
  /** Names the member's history as of now: opaque ASCII (base64), below 200 bytes. */
  token(): string;
  /**
   * `token` is the one that the client's previous stream got ("" if that server sent none, as etcd
   * and 0.3.0 don't); `term` and `revision` are the raft_term and revision of the newest response
   * header of that stream.
   *
   * Resolves with a sentence that says what differs, or undefined if this member may have the same
   * history. It runs a ReadIndex only if the client has seen more than this member has, and rejects
   * with an ApiError (UNAVAILABLE) if that fails. An unreadable token counts as "".
   */
  contradiction(seen: {
    readonly token: string;
    readonly term: Term;
    readonly revision: MainRevision;
  }): Promise<string | undefined>;
}

/**
 * The metadata of a Watch stream whose client wants its history checked. A stream without it in
 * the request gets no check and no token.
 *
 *     request    term:revision:token    what the client has seen, or "0:0:" for nothing
 *     response   token                  sent once the check has passed
 *
 * Over JSON, both are the header Grpc-Metadata-Kvorum-History.
 *
 * A token describes the history only up to the start of its stream. For later terms the member
 * compares only the term and the revision. So the check misses a history that forked after the
 * stream began, if the fork reaches the same term and the watch's revision before the client
 * reconnects.
 */
export const HISTORY = "kvorum-history";

/**
 * Resolves if this member may have the history that a client has seen.
 * @param seen the request's `HISTORY` metadata
 * @throws ApiError "historyChanged"; UNAVAILABLE if it can't tell; INVALID_ARGUMENT
 */
export async function requireHistory(history: WatchHistory, seen: string): Promise<void> {
  const match = /^(\d+):(\d+):(.*)$/.exec(seen);
  const [term, revision] = [Number(match?.[1]), Number(match?.[2])];
  if (!Number.isSafeInteger(term) || !Number.isSafeInteger(revision)) {
    const text = `the metadata ${HISTORY} must be term:revision:token, not "${seen}"`;
    throw new ApiError(Status.INVALID_ARGUMENT, text);
  }
  if (revision === 0) return;
  const difference = await history.contradiction({ token: match![3]!, term, revision });
  if (difference === undefined) return;
  const text = `${apiErrorText("historyChanged")}: ${difference}`;
  throw new ApiError(Status.FAILED_PRECONDITION, text);
}
