import type { CallError } from "./call-error.ts";
import type { Header } from "./messages.ts";

/** The HTTP header of both directions. The server's `rpc/watch/watch-history.ts` has the protocol. */
export const HISTORY_HEADER = "Grpc-Metadata-Kvorum-History";

/** How a member's refusal begins. */
export const HISTORY_CHANGED = "etcdserver: the cluster's history has changed";

/**
 * The newest point of the cluster's history that the streams of one watch have shown. Each new
 * stream tells its member, which refuses the stream if its own history is another.
 */
export class SeenHistory {
  /** The newest header, with the token of the stream that brought it. */
  #seen = { token: "", term: 0, revision: 0 };
  /** The token of the current stream; "" if its server sent none. */
  #token = "";

  /** Whether the current stream comes from Kvorum, which alone sends a token. */
  get isFromKvorum(): boolean {
    return this.#token !== "";
  }

  get revision(): number {
    return this.#seen.revision;
  }

  /** The value of `HISTORY_HEADER` for the next stream. */
  get text(): string {
    const { term, revision, token } = this.#seen;
    return `${term}:${revision}:${token}`;
  }

  noteStream(headers: Headers): void {
    this.#token = headers.get(HISTORY_HEADER) ?? "";
  }

  /** Ignores an older header, as from a member that lags or while the watch catches up. */
  noteHeader(header: Header | undefined): void {
    const [term, revision] = [Number(header?.raft_term ?? 0), Number(header?.revision ?? 0)];
    if (term < this.#seen.term || revision < this.#seen.revision) return;
    this.#seen = { token: this.#token, term, revision };
  }
}

export function isHistoryChanged(error: CallError | undefined): boolean {
  return error?.message.startsWith(HISTORY_CHANGED) === true;
}
