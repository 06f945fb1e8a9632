import { hexId, messageOf } from "@kvorum/base";
import type { ClusterMember } from "../cluster/cluster-member.js";
import { etcdVersion } from "../config/version.js";
import type { MemberOptions } from "../member-options.js";

/** The oldest cluster that can be joined. Source: etcd MinClusterVersion. */
const LOWEST_VERSION = [3, 0] as const;

/**
 * Before joining a running cluster: its version must be one that this release can serve, that is, at
 * most its own; while a downgrade runs, exactly one minor version above it. Members that don't
 * answer or don't know the cluster version are passed over, but one must.
 * Source: etcd's isCompatibleWithCluster.
 * @throws Error that begins with etcd's text
 */
export async function checkCompatible(
  { peerClient, logger }: MemberOptions,
  others: readonly ClusterMember[],
  timeoutMs: number,
): Promise<void> {
  const versionAt = (url: string) =>
    peerClient.getVersion({ url, timeoutMs }).catch((error: unknown) => {
      logger.warn("failed to get version", { address: url, error: messageOf(error) });
      throw error;
    });
  const versions = await Promise.all(
    others.map(async (member) => ({ member, version: await firstAnswer(member, versionAt) })),
  );
  const downgrading = await isDowngrading(others, (url) =>
    peerClient.getDowngradeEnabled({ url, timeoutMs }),
  );
  const [lowest, highest] = allowedVersions(downgrading);
  let isKnown = false;
  for (const { member, version } of versions) {
    if (version === undefined) continue;
    const found = /^(\d+)\.(\d+)\.\d+/.exec(version.cluster);
    const fields = {
      "remote-member-id": hexId(member.id),
      "remote-member-cluster-version": version.cluster,
    };
    if (found === null) {
      logger.warn("failed to parse cluster version of remote member", fields);
      continue;
    }
    const [major, minor] = [Number(found[1]), Number(found[2])];
    if (isBelow([major, minor], lowest)) {
      logger.warn("cluster version of remote member is not compatible; too low", fields);
      throw new Error(downgrading ? `${INCOMPATIBLE}: ${DOWNGRADING}` : INCOMPATIBLE);
    }
    if (isBelow(highest, [major, minor])) {
      logger.warn("cluster version of remote member is not compatible; too high", fields);
      throw new Error(INCOMPATIBLE);
    }
    // 3.0 is what a cluster has before it knows its version.
    if (major === 3 && minor > 0 && minor < 5) {
      const why = `etcd ${major}.${minor} would end at this member's first entry`;
      throw new Error(`${INCOMPATIBLE}: ${why}; upgrade the cluster to etcd 3.6 first`);
    }
    isKnown = true;
  }
  if (!isKnown) throw new Error(INCOMPATIBLE);
}

const INCOMPATIBLE = "incompatible with current running cluster";
const DOWNGRADING = "a downgrade is enabled; end it with `kvorumctl downgrade cancel`";
type Version = readonly [major: number, minor: number];

function allowedVersions(downgrading: boolean): readonly [Version, Version] {
  const [major = 0, minor = 0] = etcdVersion.split(".").map(Number);
  if (!downgrading) return [LOWEST_VERSION, [major, minor]];
  const next: Version = [major, minor + 1];
  return [next, next];
}

function isBelow(left: Version, right: Version): boolean {
  return left[0] < right[0] || (left[0] === right[0] && left[1] < right[1]);
}

/** The first member that answers decides: it answers after a linearizable read. */
async function isDowngrading(
  others: readonly ClusterMember[],
  ask: (url: string) => Promise<boolean>,
): Promise<boolean> {
  for (const member of others) {
    const answer = await firstAnswer(member, ask);
    if (answer !== undefined) return answer;
  }
  return false;
}

async function firstAnswer<Answer>(
  { peerUrls }: ClusterMember,
  ask: (url: string) => Promise<Answer>,
): Promise<Answer | undefined> {
  for (const url of peerUrls) {
    try {
      return await ask(url);
    } catch {
      // Unreachable or refused: the next URL may do.
    }
  }
  return undefined;
}
