// Finds the members that can donate a store.
import type { FastEngine } from "@kvorum/backends";
import { hexId, type MemberId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { MemberOptions } from "../member-options.js";
import type { DonorOffer, DonorResponse } from "../peer/codec/repair-codec.js";
import { peerLimits } from "../peer/limits.js";
import { PeerError } from "../peer/peer-error.js";
import { requestTimeoutMsOf } from "../timing.js";
import type { MemberWal } from "./member-wal.js";
import { otherHistory, type Placement, placePosition } from "./placement.js";
import { RepairError } from "./repair-error.js";

/** A member that looks for a donor. */
export interface Asker {
  readonly member: MemberOptions;
  readonly wal: MemberWal;
  readonly signal: AbortSignal | undefined;
}

/** What came of asking one URL: an offer that fits the WAL, or else `refusal`. */
export interface DonorVerdict {
  readonly url: string;
  readonly response: DonorResponse | undefined;
  readonly refusal: RepairError | undefined;
  /** Whether anything has responded there, if only with an error. */
  readonly isReachable: boolean;
}

/** The other members by the WAL. An uncommitted entry adds one, but removes none. */
export function peersOf(wal: MemberWal): Map<MemberId, readonly string[]> {
  const members = [...wal.membersAt(wal.hardState.commit), ...wal.membersAt(wal.lastIndex)];
  const others = members.filter(([id]) => id !== wal.memberId);
  return new Map(others.map(([id, { peerUrls }]) => [id, peerUrls]));
}

/**
 * Asks all URLs at once.
 * @param isHurried once there is a donor, those that stay silent for a second are left out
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

/** @param ticket orders the store */
export async function askDonor(asker: Asker, url: string, ticket?: string): Promise<DonorVerdict> {
  const { member, wal, signal } = asker;
  const { memberId, clusterId, fingerprints } = wal;
  const { takesCompressed }: FastEngine = member.engine;
  const forms = { takesRecords: true, takesCompressed, fileForm: undefined };
  const local = { memberId, clusterId, ownPeerUrls: [], ...forms };
  const target = { url, timeoutMs: requestTimeoutMsOf(member), signal };
  let response: DonorResponse | undefined;
  try {
    response = await member.peerClient.askDonor(target, local, { fingerprints, ticket });
    checkResponse(wal, response);
    return { url, response, refusal: undefined, isReachable: true };
  } catch (error) {
    rethrowInvariant(error);
    const isReachable = response !== undefined || (error instanceof PeerError && error.status > 0);
    return { url, response, refusal: refusalOf(error), isReachable };
  }
}

/**
 * Without a common entry in both WALs, a store within the log is taken on its index and term. One
 * beyond the log is taken if the donor has a leader, whose snapshot Raft would take just as well.
 * Neither holds for a WAL that records a restore, since the cluster before it may still run.
 * @throws RepairError
 */
export function checkHistory(wal: MemberWal, offer: DonorOffer, placement: Placement): void {
  if (offer.history === "same") return;
  const unproven = "the two WALs have no entry in common";
  if (wal.isRestored) {
    const code = wal.fingerprints.length > 0 ? "UNAVAILABLE" : "UNSUITABLE";
    throw new RepairError(code, `${unproven}, so its store may be from before the restore`);
  }
  if (placement === "within" || offer.leader !== 0n) return;
  throw new RepairError("UNAVAILABLE", `${unproven}, and it has no leader`);
}

function checkResponse(wal: MemberWal, response: DonorResponse): void {
  if (!peersOf(wal).has(response.donor)) {
    const what = `that is member ${hexId(response.donor)}, which is no peer by this member's WAL`;
    throw new RepairError("UNSUITABLE", what);
  }
  if (response.kind === "refusal") {
    throw new RepairError(
      response.why === "removed" ? "UNSUITABLE" : "UNAVAILABLE",
      response.reason,
    );
  }
  if (response.history === "other") throw otherHistory("its WAL has other entries than this one");
  checkHistory(wal, response, placePosition(wal, response));
}

function refusalOf(error: unknown): RepairError {
  if (error instanceof RepairError) return error;
  const status = error instanceof PeerError ? error.status : 0;
  if (status === 404) {
    return new RepairError("UNSUITABLE", "it can't donate a store: etcd, or Kvorum up to 0.2.0");
  }
  const code = status === 412 ? "UNSUITABLE" : "UNAVAILABLE";
  return new RepairError(code, messageOf(error), { cause: error });
}
