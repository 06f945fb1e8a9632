// Finds the members that can donate a store.
import type { FastEngine } from "@kvorum/backends";
import { type MemberId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { MemberOptions } from "../../../boot/member-options.ts";
import type { DonorResponse } from "../../../replication/peer/codec/repair-codec.ts";
import { peerLimits } from "../../../replication/peer/limits.ts";
import { PeerError } from "../../../replication/peer/peer-error.ts";
import { requestTimeoutMsOf } from "../../../shared/timing.ts";
import type { MemberWal } from "../member-wal.ts";
import { placePosition, provesHistory } from "../placement.ts";
import { RepairError } from "../repair-error.ts";

/** A member that looks for a donor. */
export interface Asker {
  readonly member: MemberOptions;
  readonly wal: MemberWal;
  readonly signal: AbortSignal | undefined;
  /**
   * Accepts only a donor that is proven to share the WAL's history. It is set when the store and
   * the WAL disagree on their history, since the WAL may then be the one that doesn't belong here.
   */
  readonly needsProof?: boolean;
}

/**
 * The result of asking one URL. Unless `refusal` is set, `response` is an offer that fits the WAL.
 */
export interface DonorVerdict {
  readonly url: string;
  readonly response: DonorResponse | undefined;
  readonly refusal: RepairError | undefined;
  /** Whether anything responded at the URL, even with an error. */
  readonly isReachable: boolean;
  /** Whether the donor is proven to share the WAL's history. */
  readonly isProven?: boolean;
}

/**
 * The other members' peer URLs, according to the WAL. An uncommitted entry counts if it adds a
 * member, but not if it removes one.
 */
export function peersOf(wal: MemberWal): Map<MemberId, readonly string[]> {
  const members = [...wal.membersAt(wal.hardState.commit), ...wal.membersAt(wal.lastIndex)];
  const others = members.filter(([id]) => id !== wal.memberId);
  return new Map(others.map(([id, { peerUrls }]) => [id, peerUrls]));
}

/**
 * Asks all URLs in parallel.
 * @param isHurried stops waiting for the others one second after the first donor has responded
 */
export async function askDonors(
  asker: Asker,
  urls: readonly string[],
  { isHurried }: { readonly isHurried: boolean },
): Promise<DonorVerdict[]> {
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, ...(asker.signal ? [asker.signal] : [])]);
  const verdicts: DonorVerdict[] = [];
  await new Promise<void>((resolve, reject) => {
    const asked = urls.map(async (url) => {
      const verdict = await askDonor({ ...asker, signal }, url);
      if (!ended.signal.aborted) verdicts.push(verdict);
      if (!isHurried || verdict.refusal !== undefined) return;
      void pause(asker.member.clock, peerLimits.nextQuestionMs, signal).then(resolve);
    });
    Promise.all(asked).then(() => resolve(), reject);
  }).finally(() => ended.abort());
  return verdicts.sort((left, right) => urls.indexOf(left.url) - urls.indexOf(right.url));
}

/**
 * Asks one URL whether it can donate a store.
 * @param ticket if given, also asks it to send the store, labelled with this ticket
 */
export async function askDonor(asker: Asker, url: string, ticket?: string): Promise<DonorVerdict> {
  const { member, wal, signal } = asker;
  const { memberId, clusterId } = wal;
  const { takesCompressed }: FastEngine = member.engine;
  const forms = { takesRecords: true, takesCompressed, fileForm: undefined };
  const local = { memberId, clusterId, ownPeerUrls: [], ...forms };
  const target = { url, timeoutMs: requestTimeoutMsOf(member), signal };
  let response: DonorResponse | undefined;
  try {
    response = await member.peerClient.askDonor(target, local, { ticket });
    const isProven = checkResponse(asker, response);
    return { url, response, refusal: undefined, isReachable: true, isProven };
  } catch (error) {
    rethrowInvariant(error);
    const isReachable = response !== undefined || (error instanceof PeerError && error.status > 0);
    return { url, response, refusal: refusalOf(error), isReachable };
  }
}

/**
 * Checks that a donor's offer fits the WAL.
 * @returns whether the donor is proven to share the WAL's history
 * @throws RepairError if the donor can't be used
 */
function checkResponse({ wal, needsProof }: Asker, response: DonorResponse): boolean {
  // The history is checked first. A member of another history may well have removed this one, and
  // its refusal would hide the real cause.
  const isProven = provesHistory(wal, response.applied);
  if (response.kind === "refusal") {
    const code = response.why === "removed" ? "UNSUITABLE" : "UNAVAILABLE";
    throw new RepairError(code, response.reason);
  }
  placePosition(wal, response);
  // An unproven donor will do if it has a leader, since Raft would accept that leader's snapshot
  // too.
  if (isProven || (response.leader !== 0n && !needsProof)) return isProven;
  const unproven = "nothing proves that it has the history of this member's WAL";
  if (needsProof) throw new RepairError("UNSUITABLE", unproven);
  throw new RepairError("LEADERLESS", `${unproven}, and it has no leader`);
}

/** Converts the error of a request to a donor into a RepairError that says whether to retry. */
export function refusalOf(error: unknown): RepairError {
  if (error instanceof RepairError) return error;
  const status = error instanceof PeerError ? error.status : 0;
  if (status === 404) {
    return new RepairError("UNSUITABLE", "it can't donate a store, since it is not Kvorum");
  }
  const code = status === 412 ? "UNSUITABLE" : "UNAVAILABLE";
  return new RepairError(code, messageOf(error), { cause: error });
}
