import { hexId, messageOf, type Timer } from "@kvorum/base";
import { firstResponse } from "../replication/peer/first-response.ts";
import { peerLimits } from "../replication/peer/limits.ts";
import type { ClusterMember } from "../shared/cluster/cluster-member.ts";
import { etcdVersion } from "../shared/config/version.ts";
import type { MemberOptions } from "./member-options.ts";

/** The oldest cluster that can be joined. Source: etcd MinClusterVersion. */
const LOWEST_VERSION = [3, 0] as const;

/**
 * Checks a running cluster's version before joining it. The version must be at most this release's
 * own; during a downgrade, exactly one minor version above it. Members that don't respond or don't
 * know the cluster version are skipped, but at least one must report it.
 * Source: etcd's isCompatibleWithCluster.
 * @throws Error that begins with etcd's text
 */
export async function checkCompatible(
  options: MemberOptions,
  others: readonly ClusterMember[],
  timeoutMs: number,
): Promise<void> {
  const { peerClient, logger } = options;
  const [versions, downgrading = false] = await Promise.all([
    askVersions(options, others, timeoutMs),
    // Any member's response decides: it responds after a linearizable read.
    firstResponse(
      others.flatMap(({ peerUrls }) => peerUrls),
      (url, signal) => peerClient.getDowngradeEnabled({ url, timeoutMs, signal }),
      options,
    ),
  ]);
  const [lowest, highest] = allowedVersions(downgrading);
  let isKnown = false;
  for (const { member, version } of versions) {
    if (version === undefined) continue;
    const found = VERSION.exec(version.cluster);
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

const VERSION = /^(\d+)\.(\d+)\.\d+/;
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

/** Once a member has told the cluster's version, the others get only a short time for theirs. */
async function askVersions(
  { peerClient, clock, logger, signal }: MemberOptions,
  others: readonly ClusterMember[],
  timeoutMs: number,
) {
  const enough = new AbortController();
  let timer: Timer | undefined;
  const ask = (url: string, ended: AbortSignal) =>
    peerClient.getVersion({ url, timeoutMs, signal: ended });
  const onFailure = (address: string, error: unknown) =>
    logger.warn("failed to get version", { address, error: messageOf(error) });
  const ended = signal === undefined ? enough.signal : AbortSignal.any([signal, enough.signal]);
  const versions = await Promise.all(
    others.map(async (member) => {
      const version = await firstResponse(member.peerUrls, ask, {
        clock,
        signal: ended,
        onFailure,
      });
      if (version !== undefined && VERSION.test(version.cluster))
        timer ??= clock.after(peerLimits.nextQuestionMs, () => enough.abort());
      return { member, version };
    }),
  );
  timer?.clear();
  return versions;
}
