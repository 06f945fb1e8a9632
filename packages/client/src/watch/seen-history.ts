import type { IncomingHttpHeaders } from "node:http2";
import type { ResponseHeader } from "../responses.ts";

/** The server's `rpc/watch/watch-history.ts` has the protocol. */
const HISTORY = "kvorum-history";

const NOTHING = { token: "", term: 0, revision: 0 };

/**
 * The newest point of the cluster's history that a hub's streams have shown. Each new stream tells
 * its server, which refuses the stream if its own history is another. etcd ignores this.
 */
export class SeenHistory {
  /** The newest header, with the token of the stream that brought it. */
  #seen = NOTHING;
  /** The token of the current stream; "" if its server sent none. */
  #token = "";

  /** The request metadata of the next stream. */
  get metadata(): Readonly<Record<string, string>> {
    const { term, revision, token } = this.#seen;
    return { [HISTORY]: `${term}:${revision}:${token}` };
  }

  /** Whether the current stream's server is Kvorum, once that server has responded. */
  get isOfKvorum(): boolean {
    return this.#token !== "";
  }

  noteStream(metadata: IncomingHttpHeaders): void {
    this.#token = metadata[HISTORY]?.toString() ?? "";
  }

  /** Ignores an older header, as from a member that lags or for a watcher that catches up. */
  noteHeader({ raftTerm: term, revision }: ResponseHeader): void {
    if (term < this.#seen.term || revision < this.#seen.revision) return;
    this.#seen = { token: this.#token, term, revision };
  }

  /** Starts from what another hub has seen, unless this one has seen something itself. */
  inherit(other: SeenHistory): void {
    if (this.#seen === NOTHING) this.#seen = other.#seen;
  }

  forget(): void {
    this.#seen = NOTHING;
  }
}
