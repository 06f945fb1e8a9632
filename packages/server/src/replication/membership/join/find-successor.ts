// A member whose volume is mounted late first starts empty below the mount point, and replaces
// itself. Once the volume is there, it has the data of an id that was removed. The id that has
// taken its place, its successor, can't run any more.
import { type ClusterId, hexId, type MemberId, pause } from "@kvorum/base";
import { compareHistories } from "../../../data-dir/history/compare-histories.ts";
import type { History } from "../../../data-dir/history/history.ts";
import type { ClusterMember } from "../../../shared/cluster/cluster-member.ts";
import { requestTimeoutMsOf } from "../../../shared/timing.ts";
import { PeerError } from "../../peer/peer-error.ts";
import type { ReplicationOptions } from "../../replication-options.ts";
import { hasName } from "./predecessor.ts";
import { joinTiming } from "./waiting.ts";

/** A member that has just heard that it was removed. Its peer port still responds. */
export interface RemovedMember {
  readonly member: ReplicationOptions;
  readonly id: MemberId;
  readonly clusterId: ClusterId;
  readonly history: History;
  /** The peer URLs of the members that it knows of. */
  readonly urls: readonly string[];
  readonly signal: AbortSignal;
}

export interface Successor {
  readonly id: MemberId;
  /** Why the removed member must not take that one's place; undefined if it may. */
  readonly doubt: string | undefined;
}

/**
 * Finds the member that has this one's name and peer URL. An election gets one request's time-out
 * to end.
 * @returns undefined if there is none, as after a removal by an operator
 */
export async function findSuccessor(removed: RemovedMember): Promise<Successor | undefined> {
  const { member, clusterId, urls, signal } = removed;
  const { clock } = member;
  // All are asked, since the list of one that has just started may be outdated.
  const lists = await Promise.all(urls.map((url) => membersAt(removed, url)));
  const members = lists.flatMap((list) => (list?.clusterId === clusterId ? list.members : []));
  const successor = members.find((each) => succeeds(each, removed));
  if (successor === undefined) return undefined;
  const others = members.filter(({ id }) => id !== successor.id && id !== removed.id);
  const endMs = clock.nowMs() + requestTimeoutMsOf(member);
  for (;;) {
    const doubt = await findDoubt(removed, successor, others);
    if (doubt === undefined || signal.aborted || clock.nowMs() >= endMs)
      return { id: successor.id, doubt };
    await pause(clock, joinTiming.retryMs, signal);
  }
}

async function findDoubt(
  removed: RemovedMember,
  successor: ClusterMember,
  others: readonly ClusterMember[],
): Promise<string | undefined> {
  const urls = [...new Set(others.flatMap(({ peerUrls }) => peerUrls))];
  const asked = urls.map((url) => confirmsAsLeader(removed, { url, successorId: successor.id }));
  if (!(await Promise.all(asked)).includes(true))
    return "no leader of this member's history confirms that";
  // The member may have moved to another host, with its name and its URL.
  const responses = await Promise.all(successor.peerUrls.map((url) => membersAt(removed, url)));
  const ids = responses.flatMap((response) => response?.responderId ?? []);
  if (ids.length > 0 && ids.every((id) => id === removed.id)) return undefined;
  return `${successor.peerUrls.join()} does not lead here, so ${hexId(successor.id)} may run elsewhere`;
}

/**
 * A donor's response has the history of its store, and an offer also names its leader. Without a
 * ticket nothing is sent. Only a member gets an offer, so the second question is the successor's.
 */
async function confirmsAsLeader(
  removed: RemovedMember,
  { url, successorId }: { readonly url: string; readonly successorId: MemberId },
): Promise<boolean> {
  const { member, clusterId, history, signal } = removed;
  const target = { url, timeoutMs: joinTiming.presenceMs(member), signal };
  const local = { clusterId, ownPeerUrls: [], takesRecords: true, fileForm: undefined };
  const ask = (memberId: MemberId) =>
    member.peerClient.askDonor(target, { ...local, memberId }, {}).catch(noResponse);
  const refusal = await ask(removed.id);
  if (refusal?.kind !== "refusal" || refusal.why !== "removed") return false;
  const { applied, donor } = refusal;
  const { kind } = compareHistories({ name: "", history }, { name: "", history: applied });
  if (kind !== "same" || applied.index < history.index) return false;
  const offer = await ask(successorId);
  if (offer?.kind !== "offer" || offer.donor !== donor || offer.leader !== donor) return false;
  const listed = (await membersAt(removed, url))?.members.find(({ id }) => id === successorId);
  return listed !== undefined && succeeds(listed, removed);
}

function succeeds(other: ClusterMember, { id, member }: RemovedMember): boolean {
  const hasUrl = other.peerUrls.some((url) => member.advertisePeerUrls.includes(url));
  return other.id !== id && hasName(other, member) && hasUrl;
}

function membersAt({ member, signal }: RemovedMember, url: string) {
  const target = { url, timeoutMs: joinTiming.presenceMs(member), signal };
  return member.peerClient.getMembersAt(target).catch(noResponse);
}

/** A member that does not respond confirms nothing. */
function noResponse(error: unknown): undefined {
  if (!(error instanceof PeerError)) throw error;
}
