import { BackendError } from "@kvorum/backends";
import { type MemberId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { MemberOptions } from "../../../boot/member-options.ts";
import type { SeenCorruption } from "../../../state-machine/store/seen-corruption.ts";

/**
 * A running member's response when it is asked for its store.
 * - "donor": it can send its store.
 * - "corrupt": it knows that its own store is corrupt.
 * - "other": it can't send its store for another reason.
 */
export type DonorResponse = "donor" | "corrupt" | "other";

/** What the other members say when asked for a store. */
export interface Donors {
  /** Whether some member can donate its store, and the next start would carry out the repair. */
  readonly isRepairable: boolean;
  /** A member that did not respond has no entry. */
  readonly responses: ReadonlyMap<MemberId, DonorResponse>;
}

export interface RepairExitOptions {
  readonly id: MemberId;
  readonly member: Pick<MemberOptions, "clock" | "logger" | "onFault" | "exitsForRepair">;
  readonly corruption: Pick<SeenCorruption, "error">;
  readonly voters: () => readonly MemberId[];
  readonly isConnected: (id: MemberId) => boolean;
  /** Asks the other members. If `signal` is aborted, it resolves with the responses that it has. */
  readonly askDonors: (signal: AbortSignal) => Promise<Donors>;
  /** Transfers leadership, if this member has it. */
  readonly handOver: () => Promise<void>;
}

/** How long the other members have to respond. */
const ASK_MS_MAX = 5_000;
/**
 * The peers' responses permit an exit only for this long after the request. All members must use
 * the same value.
 */
const RESPONSES_VALID_MS = 10_000;
/** The wait before the first request. It must exceed `RESPONSES_VALID_MS`; see `RepairExit`. */
const FIRST_WAIT_MS = 12_000;
const RETRY_MS = 60_000;

/**
 * Shuts down a member that is still serving with a corrupt store, so that the member repairs the
 * store when it restarts. It does so only if the repair has a source, and the other voters keep a
 * quorum.
 *
 * Several members may be corrupt at once, and must not all exit. So when a member counts the voters
 * that will stay, it counts a corrupt one only if that has a higher id. Of the members that exit,
 * the one with the highest id has then counted only voters that really stay.
 *
 * A member may also find its own corruption just after it has told another that it is intact. So it
 * first waits until that response has expired, and then sees which members have left.
 */
export class RepairExit {
  readonly #options: RepairExitOptions;
  readonly #stopping = new AbortController();
  /** The corruption for which this member last began to try. */
  #reason: Error | undefined;

  constructor(options: RepairExitOptions) {
    this.#options = options;
  }

  /**
   * Starts trying to exit, and keeps trying while the store has this corruption. Further calls for
   * the same corruption do nothing.
   */
  begin(): void {
    const { member, corruption } = this.#options;
    const { error } = corruption;
    if (member.exitsForRepair !== true || error === undefined || error === this.#reason) return;
    this.#reason = error;
    void this.#run(error);
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #run(error: Error): Promise<void> {
    const { member, corruption } = this.#options;
    const { signal } = this.#stopping;
    const isWanted = () => !signal.aborted && corruption.error === error;
    let logged: string | undefined;
    for (let waitMs = FIRST_WAIT_MS; ; waitMs = RETRY_MS) {
      await pause(member.clock, waitMs, signal);
      if (!isWanted()) return;
      const expiresMs = member.clock.nowMs() + RESPONSES_VALID_MS;
      const obstacle = await this.#prepare().catch((cause: unknown) => {
        rethrowInvariant(cause);
        return messageOf(cause);
      });
      if (!isWanted()) return;
      if (obstacle === undefined && member.clock.nowMs() < expiresMs) break;
      const reason = obstacle ?? "the other members responded too late";
      if (reason !== logged) member.logger.warn("can't exit for a repair yet", { reason });
      logged = reason;
    }
    member.logger.warn("exiting, so that the next start repairs the store");
    member.onFault(error);
  }

  /** @returns why this member must stay; undefined if it may exit */
  async #prepare(): Promise<string | undefined> {
    const { id, corruption, voters, isConnected, handOver } = this.#options;
    if (corruption.error instanceof BackendError && corruption.error.code === "IO")
      return "a start would fail on this IO error; stop the member and run kvorumutl repair";
    const others = () => voters().filter((voter) => voter !== id && isConnected(voter));
    const isQuorum = (count: number) => count > voters().length / 2;
    const noQuorum = "the other members would have no quorum";
    if (!isQuorum(others().length)) return noQuorum;
    const { isRepairable, responses } = await this.#ask();
    if (!isRepairable) return "no repair from another member is possible now";
    const stays = (voter: MemberId) =>
      responses.get(voter) === "corrupt" ? voter > id : responses.has(voter);
    const keepQuorum = () => isQuorum(others().filter(stays).length);
    if (keepQuorum()) await handOver();
    return keepQuorum() ? undefined : noQuorum;
  }

  async #ask(): Promise<Donors> {
    const asking = new AbortController();
    const abort = () => asking.abort();
    const timer = this.#options.member.clock.after(ASK_MS_MAX, abort);
    this.#stopping.signal.addEventListener("abort", abort);
    try {
      return await this.#options.askDonors(asking.signal);
    } finally {
      timer.clear();
      this.#stopping.signal.removeEventListener("abort", abort);
    }
  }
}
