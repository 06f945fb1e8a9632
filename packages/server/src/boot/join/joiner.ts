import type { joinpb } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import type { EmptyMember } from "../../replication/peer/http/handlers/join-handlers.ts";
import { peerLimits } from "../../replication/peer/limits.ts";
import type { MemberOptions } from "../member-options.ts";

type Options = Pick<MemberOptions, "clock" | "name" | "advertisePeerUrls" | "learnersMax"> & {
  readonly joinUrls: readonly string[];
  readonly id: MemberId;
};

/** A member that has neither a WAL nor a store, as the other members see it. */
export class Joiner implements EmptyMember {
  /** Why the member does not start yet. */
  reason = "it is asking the members of --join";
  readonly #options: Options;
  readonly #callerUrls = new Set<string>();
  #request: joinpb.JoinRequest;
  #calledMs: number;

  constructor(options: Options) {
    const { id, name, advertisePeerUrls, learnersMax, clock } = options;
    const peerUrls = [...advertisePeerUrls];
    this.#options = options;
    this.#request = { id, attempt: 0, name, peerUrls, learnersMax, staysLearner: false };
    this.#calledMs = clock.nowMs();
  }

  presence(): joinpb.Presence {
    const { clock, joinUrls } = this.#options;
    const quietMs = Math.floor(clock.nowMs() - this.#calledMs);
    const value = { request: this.#request, listedUrls: [...joinUrls], quietMs };
    return { state: { $case: "empty", value } };
  }

  called(peerUrls: readonly string[]): void {
    this.#calledMs = this.#options.clock.nowMs();
    for (const url of peerUrls) {
      if (this.#callerUrls.size < peerLimits.remotesMax) this.#callerUrls.add(url);
    }
  }

  /** The peer URLs of the members that have called since the last time. */
  takeCallerUrls(): string[] {
    const urls = [...this.#callerUrls];
    this.#callerUrls.clear();
    return urls;
  }

  /** Makes all earlier requests invalid. */
  nextRequest(note: Pick<joinpb.JoinNote, "staysLearner">): joinpb.JoinRequest {
    const attempt = this.#request.attempt + 1;
    this.#request = { ...this.#request, attempt, staysLearner: note.staysLearner };
    return this.#request;
  }
}
