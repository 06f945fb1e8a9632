// Finds a joiner in the member list. Its name there also records how far each member has come:
//
//   name               client URLs   the member
//   none               none          was added by an operator, and has never run
//   "NAME (learner)"   none          was admitted as a learner that stays one
//   "NAME"             none          may have run; if it is a learner, it will promote itself
//   "NAME"             some          has run; if it is a learner, it stays one
import type { joinpb } from "@kvorum/api";
import { goQuote, hexId } from "@kvorum/base";
import { type ClusterMember, hasPublished } from "../../../shared/cluster/cluster-member.ts";

const STAYS_LEARNER = " (learner)";

/** The name that a joiner has from its admission until it publishes itself. */
export function admittedName({ name, staysLearner }: joinpb.JoinRequest): string {
  return staysLearner ? name + STAYS_LEARNER : name;
}

export function hasNeverRun(member: ClusterMember): boolean {
  return member.name === "" && !hasPublished(member);
}

/** Whether the member is a learner that only an operator promotes. */
export function staysLearner(member: ClusterMember): boolean {
  const { isLearner, name } = member;
  return isLearner && (name === "" || name.endsWith(STAYS_LEARNER) || hasPublished(member));
}

/**
 * The peer URLs at which the joiner may have taken another member's place. Calling them also finds
 * a URL that is spelt differently, such as by a host name.
 */
export function suspectUrls(
  members: readonly ClusterMember[],
  joiner: joinpb.JoinRequest,
): string[] {
  const suspects = members.filter((member) => hasNeverRun(member) || hasName(member, joiner));
  return [...new Set([...joiner.peerUrls, ...suspects.flatMap(({ peerUrls }) => peerUrls)])];
}

/**
 * Finds the member whose place the joiner takes, if any. That member has lost its data or has never
 * had any, since an empty process responds at its URL.
 * @param reachedUrls those of `suspectUrls` at which the joiner has responded
 */
export function findPredecessor(
  members: readonly ClusterMember[],
  joiner: joinpb.JoinRequest,
  reachedUrls: readonly string[],
): { readonly predecessor?: ClusterMember | undefined; readonly refusal?: string } {
  const isAt = ({ peerUrls }: ClusterMember, urls: readonly string[]) =>
    peerUrls.some((url) => urls.includes(url));
  const found = members.find((member) => isAt(member, reachedUrls));
  const isNamesake = found !== undefined && hasName(found, joiner);
  const others = members.filter((member) => member !== found);
  const atUrl =
    found && !isNamesake && !hasNeverRun(found)
      ? found
      : others.find((member) => isAt(member, joiner.peerUrls));
  if (atUrl !== undefined)
    return { refusal: taken("peer URL", atUrl, "give this member that name, or another URL") };
  const namesake = isNamesake ? undefined : others.find((member) => hasName(member, joiner));
  if (namesake === undefined) return { predecessor: found };
  return { refusal: taken("name", namesake, "give each member a name of its own") };
}

/** For a message. */
export function describe({ id, name, peerUrls }: ClusterMember): string {
  return `${hexId(id)} (${name === "" ? "never started" : goQuote(name)}, at ${peerUrls.join()})`;
}

export function hasName({ name }: ClusterMember, joiner: { readonly name: string }): boolean {
  return name === joiner.name || name === joiner.name + STAYS_LEARNER;
}

function taken(what: string, member: ClusterMember, remedy: string): string {
  const removal = `if that member is gone for good, run "kvorumctl member remove ${hexId(member.id)}"`;
  return `its ${what} belongs to member ${describe(member)}: ${remedy}; or, ${removal}`;
}
