const NOTHING = { token: "", term: 0, revision: 0 };

/**
 * The newest point of a cluster's history that a client's watch streams have shown. Each new stream
 * tells its server, which refuses the stream if its own history is another. etcd ignores this. The
 * server's `rpc/watch/watch-history.ts` has the protocol.
 */
export class SeenHistory {
  /** The newest header, with the token of the stream that brought it. */
  #seen = NOTHING;
  /** The token of the current stream; "" if its server sent none. */
  #token = "";

  /** What the next stream sends. */
  get text(): string {
    const { term, revision, token } = this.#seen;
    return `${term}:${revision}:${token}`;
  }

  get revision(): number {
    return this.#seen.revision;
  }

  /** Whether the current stream comes from Kvorum, which alone sends a token. */
  get isFromKvorum(): boolean {
    return this.#token !== "";
  }

  noteStream(token = ""): void {
    this.#token = token;
  }

  /** Ignores an older header, as from a member that lags or for a watcher that catches up. */
  noteHeader({
    raftTerm: term,
    revision,
  }: Readonly<Record<"raftTerm" | "revision", number>>): void {
    if (term < this.#seen.term || revision < this.#seen.revision) return;
    this.#seen = { token: this.#token, term, revision };
  }

  /** Starts from what another has seen, unless this one has seen something itself. */
  inherit(other: SeenHistory): void {
    if (this.#seen === NOTHING) this.#seen = other.#seen;
  }

  forget(): void {
    this.#seen = NOTHING;
  }
}
