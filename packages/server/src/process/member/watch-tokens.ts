import { historypb } from "@kvorum/api";
import { type MainRevision, messageOf, type Term } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { compareHistories } from "../../data-dir/history/compare-histories.ts";
import { encodeHistory, type History, requireShort } from "../../data-dir/history/history.ts";
import type { ReadIndexQueue } from "../../replication/consensus/read-index.ts";

/** What a client's previous watch stream has told it. */
interface Seen {
  /** "" if that server sent none. */
  readonly token: string;
  readonly term: Term;
  readonly revision: MainRevision;
}

/** Tells whether a client that resumes its watches has come from another history. */
export class WatchTokens {
  readonly #parts: Pick<MemberParts, "options" | "opened" | "history">;
  readonly #reads: Pick<ReadIndexQueue, "wait">;

  constructor(
    parts: Pick<MemberParts, "options" | "opened" | "history">,
    reads: Pick<ReadIndexQueue, "wait">,
  ) {
    this.#parts = parts;
    this.#reads = reads;
  }

  /** The origin, and the first and the last epoch with a proposal. */
  token(): string {
    const { index, origin, epochs } = this.#parts.history.build();
    const proposed = epochs.filter(({ proposalIndex }) => proposalIndex > 0);
    const ends = proposed.filter((_, i) => i === 0 || i === proposed.length - 1);
    const short = ends.map((epoch) => ({ ...epoch, sum: undefined, revision: 0 }));
    return Buffer.from(encodeHistory({ index, origin, epochs: short })).toString("base64");
  }

  /**
   * @returns what differs; undefined if this member may have the client's history
   * @throws ApiError if the client has seen more than this member has, and a ReadIndex fails
   */
  async contradiction(seen: Seen): Promise<string | undefined> {
    const { opened, history } = this.#parts;
    const theirs = this.#decode(seen.token);
    // After a snapshot, etcd's headers have the new revision with the old term.
    const term = theirs === undefined ? undefined : seen.term;
    const isAhead = () =>
      seen.revision > opened.store.currentRevision || (term ?? 0) > history.term;
    if (isAhead()) await new Promise<void>((ready, failed) => this.#reads.wait({ ready, failed }));
    const ours = history.build();
    const found =
      theirs &&
      compareHistories(
        { name: "the cluster", history: ours },
        { name: "the watch", history: theirs },
      );
    if (found?.kind === "other") return found.difference;
    const had = `the watch has seen revision ${seen.revision} in term ${seen.term}`;
    if (isAhead()) {
      return `${had}, but the cluster is at revision ${opened.store.currentRevision} in term ${history.term}`;
    }
    const next = ours.epochs.find((epoch) => epoch.term > (term ?? Infinity) && epoch.revision > 0);
    if (next === undefined || next.revision >= seen.revision) return undefined;
    return `${had}, but the cluster began term ${next.term} at revision ${next.revision}`;
  }

  #decode(token: string): History | undefined {
    if (token === "") return undefined;
    try {
      return requireShort(historypb.History.decode(Buffer.from(token, "base64")));
    } catch (error) {
      this.#parts.options.logger.debug("failed to read a watch's history", {
        error: messageOf(error),
      });
      return undefined;
    }
  }
}
