import type { CallError } from "./call-error.ts";

/** The HTTP header of both directions. The server's `rpc/watch/watch-history.ts` has the protocol. */
export const HISTORY_HEADER = "Grpc-Metadata-Kvorum-History";

/** How a member's refusal begins. */
export const HISTORY_CHANGED = "etcdserver: the cluster's history has changed";

export function isHistoryChanged(error: CallError | undefined): boolean {
  return error?.message.startsWith(HISTORY_CHANGED) === true;
}
