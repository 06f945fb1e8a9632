import { etcdserverpb } from "@kvorum/api";
import { hexId, type MemberId } from "@kvorum/base";
import type { ClusterMember } from "../cluster/cluster-member.js";
import { flagNamed } from "../config/flags.js";
import type { MemberOptions } from "../member-options.js";

/** What a start has found in the store. */
interface Stored {
  readonly id: MemberId;
  readonly members: readonly Pick<ClusterMember, "id" | "peerUrls">[];
  readonly alarms: readonly etcdserverpb.AlarmMember[];
}

/** Warns of what a restore or an earlier run has left in the store, and what would surprise later. */
export function warnOfStored(
  { logger, advertisePeerUrls }: Pick<MemberOptions, "logger" | "advertisePeerUrls">,
  { id, members, alarms }: Stored,
): void {
  for (const { alarm, memberID } of alarms) {
    logger.warn(ALARM, { alarm: etcdserverpb.AlarmType[alarm], "member-id": hexId(memberID) });
  }
  // With other members a wrong URL shows at once. A restart may leave the flag out.
  const given = advertisePeerUrls.toSorted().join();
  const [own, ...others] = members;
  if (own?.id !== id || others.length > 0) return;
  if (given === flagNamed("initial-advertise-peer-urls").default) return;
  if (given === own.peerUrls.toSorted().join()) return;
  logger.warn(OTHER_URLS, {
    "member-id": hexId(id),
    stored: own.peerUrls,
    given: advertisePeerUrls,
  });
}

const ALARM =
  "the store has an alarm, which refuses writes; once its cause is gone, run `kvorumctl alarm disarm`";

const OTHER_URLS =
  "the stored peer URLs count, and --initial-advertise-peer-urls names others; " +
  "before you add a member, correct them with `kvorumctl member update`";
