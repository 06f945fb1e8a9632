import { type ClusterId, messageOf } from "@kvorum/base";
import type { RemoteCluster } from "../replication/peer/peer-client.ts";
import { type ClusterMember, hasPublished } from "../shared/cluster/cluster-member.ts";
import type { InitialCluster } from "../shared/config/initial-cluster.ts";
import { type ListenUrl, parseListenUrls } from "../shared/config/listen-url.ts";
import { findUrlMismatch, type NameLookup } from "../shared/discovery/url-mismatch.ts";
import { requestTimeoutMsOf } from "../shared/timing.ts";
import { alreadyBootstrapped } from "./check-bootstrapped.ts";
import { checkCompatible } from "./check-compatible.ts";
import type { MemberOptions } from "./member-options.ts";
import { tooManyLearners } from "./too-many-learners.ts";

/** The cluster that this member was added to, as its other members describe it. */
export interface ExistingCluster {
  readonly clusterId: ClusterId;
  readonly self: ClusterMember;
  readonly others: readonly ClusterMember[];
}

/**
 * Asks the members of --initial-cluster for the cluster they form, and finds this member in it by
 * its peer URLs. Source: etcd's GetClusterFromRemotePeers and ValidateClusterAndAssignIDs.
 * @throws Error with etcd's text when nobody responds, the lists don't agree, or it has run before
 */
export async function findExistingCluster(options: MemberOptions): Promise<ExistingCluster> {
  const configured = await options.initialCluster();
  const urls = [...configured]
    .filter(([name]) => name !== options.name)
    .flatMap(([, peerUrls]) => peerUrls);
  const { clusterId, members } = await askMembers(options, urls);
  if (members.length !== configured.size) {
    throw new Error(
      "error validating peerURLs: member count is unequal: the cluster has " +
        `${members.length} members, --initial-cluster names ${configured.size}`,
    );
  }
  const named: { readonly name: string; readonly member: ClusterMember }[] = [];
  for (const member of members) {
    named.push({ name: await nameOf(member, configured, options.nameLookup), member });
  }
  const self = named.find(({ name }) => name === options.name)?.member;
  if (self === undefined) {
    throw new Error(`couldn't find local name "${options.name}" in the existing cluster`);
  }
  if (hasPublished(self)) throw alreadyBootstrapped(self.id);
  const others = members.filter((member) => member !== self);
  await checkCompatible(options, others, requestTimeoutMsOf(options));
  const fault = tooManyLearners(members, options.learnersMax);
  if (fault !== undefined) throw new Error(fault);
  return { clusterId, self, others };
}

/** How long one member may take to respond. Source: etcd. */
const RESPONSE_TIMEOUT_MS = 10_000;

async function askMembers(
  { peerClient, logger, signal }: MemberOptions,
  urls: readonly string[],
): Promise<RemoteCluster> {
  const onFailure = (address: string, error: Error) =>
    logger.warn("failed to get cluster response", { address, error: error.message });
  try {
    return await peerClient.getMembers(urls, RESPONSE_TIMEOUT_MS, onFailure, signal);
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(
      `cannot fetch cluster info from peer urls: ${reason} (${urls.join(", ")}): ` +
        "are the other members of --initial-cluster running and reachable?",
      { cause: error },
    );
  }
}

/** The one whose URLs are the member's, or lead to the same addresses. */
async function nameOf(
  member: ClusterMember,
  configured: InitialCluster,
  lookup: NameLookup | undefined,
): Promise<string> {
  let reason: string | undefined;
  // Texts first: names of members that have nothing to do with it need not be looked up.
  for (const lookupOrNone of [undefined, lookup]) {
    for (const [name, peerUrls] of configured) {
      reason = await findUrlMismatch(parsed(member.peerUrls), parsed(peerUrls), lookupOrNone);
      if (reason === undefined) return name;
    }
  }
  throw new Error(
    "error validating peerURLs: PeerURLs: no match found for existing member " +
      `(${member.id.toString(16)}, [${member.peerUrls.join(" ")}]), ` +
      `last resolver error (${reason}); ` +
      "--initial-cluster must name every member with its present peer URLs",
  );
}

function parsed(urls: readonly string[]): readonly ListenUrl[] {
  const result = parseListenUrls(urls);
  if (result.kind === "error") throw new Error(`error validating peerURLs: ${result.message}`);
  return result.value;
}
