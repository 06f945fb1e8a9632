import type { joinpb } from "@kvorum/api";
import type { ClusterId, MemberId } from "@kvorum/base";
import { joinTiming } from "../../replication/membership/join/waiting.ts";
import type { Caller, EmptyMember } from "../../replication/peer/http/handlers/join-handlers.ts";
import { peerLimits } from "../../replication/peer/limits.ts";
import type { MemberOptions } from "../member-options.ts";
import type { BackupWatch } from "./backup-watch.ts";
import type { EmptyDirectory } from "./empty-directory.ts";

type Options = Pick<
  MemberOptions,
  | "clock"
  | "phase"
  | "name"
  | "advertisePeerUrls"
  | "learnersMax"
  | "electionTimeoutMs"
  | "heartbeatIntervalMs"
  | "joinUrls"
  | "joinToken"
> & {
  readonly id: MemberId;
  /** Why the member takes no part in an empty cluster; undefined if it would. */
  readonly objection: () => string | undefined;
  readonly directory: EmptyDirectory;
  readonly backup: Pick<BackupWatch, "sight"> | undefined;
};

/** A member that has neither a WAL nor a store, as the other members see it. */
export class Joiner implements EmptyMember {
  readonly #options: Options;
  readonly #startedMs: number;
  /** By their peer URLs. */
  readonly #callers = new Map<string, Caller & { readonly calledMs: number }>();
  #request: joinpb.JoinRequest;
  #calledMs: number;

  constructor(options: Options) {
    const { id, name, advertisePeerUrls, learnersMax, joinToken = "", clock } = options;
    const own = { id, name, peerUrls: [...advertisePeerUrls], clusterToken: joinToken };
    this.#options = options;
    this.#request = { ...own, attempt: 0, clusterId: 0n, learnersMax, staysLearner: false };
    this.#startedMs = clock.nowMs();
    this.#calledMs = this.#startedMs;
  }

  get reason(): string {
    return this.#options.phase.reason;
  }

  /** Whether any cluster that has this member has had the time to call it. */
  get hasListened(): boolean {
    return !this.#isRecent(this.#startedMs);
  }

  /** The members that have called within the quiet time, and have named their peer URLs. */
  get callers(): Caller[] {
    for (const [key, { calledMs }] of this.#callers)
      if (!this.#isRecent(calledMs)) this.#callers.delete(key);
    return [...this.#callers.values()];
  }

  async presence(localAddress: string): Promise<joinpb.Presence> {
    const { clock, joinUrls = [], objection, directory, backup } = this.#options;
    // The cluster removes a member that says this, so it must be true now.
    await directory.check();
    const quietMs = Math.floor(clock.nowMs() - this.#calledMs);
    const own = { request: this.#request, listedUrls: [...joinUrls], objection: objection() ?? "" };
    const { hasLooked = true, view: archiveView = "" } = backup?.sight ?? {};
    const value = { ...own, quietMs, localAddress, isLooking: !hasLooked, archiveView };
    return { state: { $case: "empty", value } };
  }

  called(caller: Caller): void {
    this.#calledMs = this.#options.clock.nowMs();
    const key = caller.peerUrls.join();
    const fits = this.#callers.has(key) || this.#callers.size < peerLimits.remotesMax;
    if (key !== "" && fits) this.#callers.set(key, { ...caller, calledMs: this.#calledMs });
  }

  /** Makes all earlier requests invalid. */
  nextRequest(
    note: Pick<joinpb.JoinNote, "staysLearner">,
    clusterId: ClusterId,
  ): joinpb.JoinRequest {
    const attempt = this.#request.attempt + 1;
    this.#request = { ...this.#request, attempt, clusterId, staysLearner: note.staysLearner };
    return this.#request;
  }

  #isRecent(timeMs: number): boolean {
    return this.#options.clock.nowMs() - timeMs < joinTiming.quietMs(this.#options);
  }
}
