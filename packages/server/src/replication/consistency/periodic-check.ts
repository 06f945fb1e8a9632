import { type Clock, hexId, type MainRevision, type MemberId } from "@kvorum/base";
import type { Hashes } from "@kvorum/mvcc";
import type { Logger } from "../../shared/observe/logger.ts";
import type { AskPeerHashes, PeerHash } from "./peer-hashes.ts";

type Revisions = Pick<Hashes, "currentRevision" | "compactRevision">;

export interface PeriodicCheckOptions {
  readonly id: MemberId;
  readonly hashKv: (revision: MainRevision) => Promise<Hashes>;
  /** The store's current revision and compact revision. */
  readonly revisions: () => Revisions;
  readonly askPeers: AskPeerHashes;
  /**
   * Resolves when this member has applied all entries committed before the call.
   * @throws ApiError
   */
  readonly catchUp: () => Promise<void>;
  readonly raiseAlarm: (id: MemberId) => void;
  readonly logger: Logger;
  readonly clock: Clock;
}

/**
 * A follower may take this many times as long to hash as the leader did, since its engine or disk
 * may be slower. etcd allows only the request timeout, and so never compares a large store.
 */
const PATIENCE_FACTOR = 4;

/**
 * --corrupt-check-time: the leader compares its data with each follower's, and raises the CORRUPT
 * alarm for the first that is inconsistent. The leader compares revisions only after a linearizable
 * read. Otherwise a lagging leader would blame a follower for being ahead. If the leader's store
 * has not changed by then, the leader hashes it again, and expects the same hash.
 * Source: etcd's corruptionChecker.PeriodicCheck, which hashes again even if the store has changed.
 * @throws ApiError | BackendError when this member could not make its own hashes
 */
export async function checkPeriodically(options: PeriodicCheckOptions): Promise<void> {
  const { id, hashKv, revisions, askPeers, catchUp, raiseAlarm, logger, clock } = options;
  const startMs = clock.nowMs();
  const before = await hashKv(0);
  const extraMs = PATIENCE_FACTOR * (clock.nowMs() - startMs);
  const peers = await askPeers(before.hashRevision, { extraMs });
  await catchUp();
  const after = revisions();
  const again = isSame(before, after) ? await hashKv(0) : undefined;
  let isAlarmed = false;
  const mismatch = (member: MemberId) => {
    if (!isAlarmed) raiseAlarm(member);
    isAlarmed = true;
  };
  if (again !== undefined && isSame(before, again) && again.hash !== before.hash) {
    logger.warn("found hash mismatch", {
      "revision-1": before.hashRevision,
      "hash-1": before.hash,
      "revision-2": again.hashRevision,
      "hash-2": again.hash,
      "compact-revision-1": before.compactRevision,
      "compact-revision-2": again.compactRevision,
    });
    mismatch(id);
  }
  let checked = 0;
  for (const peer of peers) {
    if (peer.response.kind !== "hash") continue;
    checked++;
    for (const { message, fields } of problemsOf(before, after, peer.response)) {
      logger.warn(message, { ...fields, "follower-peer-id": hexId(peer.id) });
      mismatch(peer.id);
    }
  }
  logger.info("finished peer corruption check", { "number-of-peers-checked": checked });
}

function isSame(before: Revisions, after: Revisions): boolean {
  return (
    after.currentRevision === before.currentRevision &&
    after.compactRevision === before.compactRevision
  );
}

interface Problem {
  readonly message: string;
  readonly fields: Readonly<Record<string, number>>;
}

function problemsOf(
  before: Hashes,
  after: Revisions,
  follower: Extract<PeerHash["response"], { readonly kind: "hash" }>,
): Problem[] {
  const problems: Problem[] = [];
  if (follower.currentRevision > after.currentRevision) {
    const fields = {
      "leader-revision": after.currentRevision,
      "follower-revision": follower.currentRevision,
    };
    const message = "revision from follower must be less than or equal to leader's";
    problems.push({ message, fields });
  }
  const compacted = {
    "leader-compact-revision": after.compactRevision,
    "follower-compact-revision": follower.compactRevision,
  };
  if (follower.compactRevision > after.compactRevision) {
    const message = "compact revision from follower must be less than or equal to leader's";
    problems.push({ message, fields: compacted });
  }
  if (follower.compactRevision === before.compactRevision && follower.hash !== before.hash) {
    const fields = { ...compacted, "leader-hash": before.hash, "follower-hash": follower.hash };
    problems.push({ message: "same compact revision then hashes must match", fields });
  }
  return problems;
}
