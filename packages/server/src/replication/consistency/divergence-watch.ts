import type { historypb } from "@kvorum/api";
import { hexId, type LogIndex, type MemberId, REPAIR_MEMBER } from "@kvorum/base";
import type { AppliedHistory } from "../../data-dir/history/applied-history.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { Logger } from "../../shared/observe/logger.ts";

type Samples = readonly historypb.Sample[];

export interface DivergenceWatchOptions {
  readonly logger: Logger;
  readonly cluster: Cluster;
  readonly applied: Pick<AppliedHistory, "samples" | "borrowSum">;
  /**
   * Asks all members for their samples now. A sample is a checksum of the records that a member has
   * written up to one log index.
   */
  readonly probe: () => void;
  /** Called once, when a quorum of voters agree on a checksum that differs from this member's. */
  readonly onOutvoted: (error: StorageError) => void;
}

/**
 * Detects members that wrote different records than this one when they applied the same entries.
 */
export class DivergenceWatch {
  readonly #options: DivergenceWatchOptions;
  readonly #samples = new Map<MemberId, readonly historypb.Sample[]>();
  readonly #differing = new Set<MemberId>();
  #isOutvoted = false;

  constructor(options: DivergenceWatchOptions) {
    this.#options = options;
  }

  /** How many of the members that respond have different checksums than this one. */
  get differingCount(): number {
    return this.#options.cluster.members().filter(({ id }) => this.#differing.has(id)).length;
  }

  /**
   * Compares a member's samples with this member's.
   * @param announcement undefined if the member did not respond, or is refused
   */
  heard(id: MemberId, announcement: historypb.Announcement | undefined): void {
    const { logger, applied, probe } = this.#options;
    const { history, samples: theirs = [] } = announcement ?? {};
    if (history !== undefined) applied.borrowSum(history);
    const ours = applied.samples({ withBorrowed: true });
    const index = firstDifference(ours, theirs);
    this.#samples.set(id, theirs);
    if (index === undefined) this.#differing.delete(id);
    else if (!this.#differing.has(id)) {
      this.#differing.add(id);
      logger.error("a member has written other data for the same entries", {
        "remote-peer-id": hexId(id),
        "up-to-index": index,
        remedy: "an outvoted member repairs itself; in a tie, see docs/operations/recovery.md",
      });
      probe();
    }
    if (index !== undefined && !this.#isOutvoted) this.#countVotes(ours);
  }

  #countVotes(ours: readonly historypb.Sample[]): void {
    const voters = this.#options.cluster.voters();
    const others = new Map(voters.map(({ id }) => [id, this.#samples.get(id) ?? []]));
    const outvote = findOutvote(ours, others, (voters.length >> 1) + 1);
    if (outvote === undefined) return;
    this.#isOutvoted = true;
    const members = outvote.members.map(hexId).join(", ");
    const what = `the store has diverged: up to entry ${outvote.index} it has written other data than members ${members}, which agree and are a quorum`;
    this.#options.onOutvoted(new StorageError("DIVERGED", what, { remedy: REPAIR_MEMBER }));
  }
}

/**
 * The lowest sampled index at which two members have different sums; undefined if there is none.
 */
export function firstDifference(ours: Samples, theirs: Samples): LogIndex | undefined {
  const differing = ours.filter(({ index, sum }) => (sumAt(theirs, index) ?? sum) !== sum);
  return differing.length === 0 ? undefined : Math.min(...differing.map(({ index }) => index));
}

/**
 * Finds the lowest sampled index at which at least `quorum` members agree on a sum other than ours.
 */
export function findOutvote(
  ours: Samples,
  others: ReadonlyMap<MemberId, Samples>,
  quorum: number,
): { readonly index: LogIndex; readonly members: readonly MemberId[] } | undefined {
  for (const { index, sum } of ours.toSorted((left, right) => left.index - right.index)) {
    const votes = [...others].map(([id, samples]) => ({ id, sum: sumAt(samples, index) ?? sum }));
    for (const vote of votes.filter((each) => each.sum !== sum)) {
      const members = votes.filter((each) => each.sum === vote.sum).map(({ id }) => id);
      if (members.length >= quorum) return { index, members };
    }
  }
  return undefined;
}

function sumAt(samples: Samples, index: LogIndex): number | undefined {
  return samples.find((sample) => sample.index === index)?.sum;
}
