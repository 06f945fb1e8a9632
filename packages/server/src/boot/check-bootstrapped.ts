import { hexId, type MemberId } from "@kvorum/base";
import { hasPublished } from "../shared/cluster/cluster-member.ts";
import { memberId } from "../shared/cluster/ids.ts";
import type { MemberOptions } from "./member-options.ts";

/** How long another member may take to respond. Source: etcd BootstrapTimeoutEffective. */
const RESPONSE_TIMEOUT_MS = 1_000;

/**
 * Asks the other members, in parallel, before this member founds a cluster. If it has published
 * itself there, it has run before and lost its data, and must not vote a second time. Members that
 * don't respond are skipped. Source: etcd's isMemberBootstrapped.
 * @throws Error that begins with etcd's text when it has been bootstrapped
 */
export async function checkNotBootstrapped(
  { name, initialClusterToken, peerClient }: MemberOptions,
  members: ReadonlyMap<string, readonly string[]>,
): Promise<void> {
  const id = memberId(members.get(name) ?? [], initialClusterToken);
  const urls = [...members].filter(([other]) => other !== name).flatMap(([, peerUrls]) => peerUrls);
  const outcomes = await Promise.allSettled(
    urls.map((url) => peerClient.getMembers([url], RESPONSE_TIMEOUT_MS)),
  );
  const isKnown = outcomes.some(
    (outcome) =>
      outcome.status === "fulfilled" &&
      outcome.value.members.some((member) => member.id === id && hasPublished(member)),
  );
  if (isKnown) throw alreadyBootstrapped(id);
}

export function alreadyBootstrapped(id: MemberId): Error {
  return new Error(
    `member ${hexId(id)} has already been bootstrapped, but its data directory is empty. Check ` +
      "--data-dir; if the data are lost, remove the member and add it again, with " +
      `"kvorumctl member remove ${hexId(id)}" and "kvorumctl member add"`,
  );
}
