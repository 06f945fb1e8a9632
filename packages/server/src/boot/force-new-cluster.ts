import { raftinternalpb } from "@kvorum/api";
import { assert, type FileSystem, hexId, type LogIndex, type MemberId, utf8 } from "@kvorum/base";
import {
  type ConfChange,
  ConfChangeType,
  decodeConfChange,
  type Entry,
  EntryType,
  encodeConfChange,
  type HardState,
} from "@kvorum/raft";
import type { DataDirPaths } from "../data-dir/data-dir-paths.ts";
import { memberPath } from "../data-dir/data-dir-paths.ts";
import { HistoryBuilder } from "../data-dir/history/history.ts";
import {
  CLOCK_POLL_MS,
  jumpAt,
  type RevisionJump,
  wrongClockText,
} from "../data-dir/revision-jump.ts";
import { StorageError } from "../data-dir/storage-error.ts";
import type { Get, Position } from "../data-dir/stores/position.ts";
import { FOUNDING_TERM } from "../data-dir/wal/records.ts";
import type { OpenedRaftLog } from "../replication/consensus/log/open-raft-log.ts";
import { isLastVoterOf } from "../replication/membership/last-voter.ts";
import { promotionOf } from "../replication/membership/promotion.ts";
import { memberToJson } from "../shared/cluster/cluster-member.ts";
import { keepTail } from "./keep-tail.ts";
import type { MemberOptions } from "./member-options.ts";

const { InternalRaftRequest } = raftinternalpb;

/** Peer URL of a member that adds itself to its own log. Source: etcd CreateConfigChangeEnts. */
const OWN_PEER_URL = "http://localhost:2380";

interface ForceOptions extends Pick<MemberOptions, "clock" | "logger" | "signal"> {
  /** What the engine has is committed, whatever the log says. */
  readonly consistentIndex: LogIndex;
  /** The engine has this member among the removed ones. */
  readonly isRemoved?: boolean;
  /** What `findForceNote` has found. */
  readonly flagNote?: string | undefined;
  /** Reads the store. */
  readonly get: Get;
}

/**
 * --force-new-cluster: makes this member the only one in its cluster, by writing conf changes into
 * its log as committed, without asking the others. The uncommitted tail is committed too, as
 * `keepTail` has it. With the other members gone, nobody else can decide this; if they are still
 * running, the cluster is split in two. Unlike etcd's, the changes begin a new term, so that no
 * index and term name an entry of both halves. The removed members may have served later revisions,
 * so the revision jumps, as in a restore.
 *
 * ```
 *  before  | committed ... commit | put | add 4 | put |
 *  after   | committed ... commit | put | empty | put | jump | remove 2 | remove 3 |
 *                                       ^ the new term                  commit moves to the end
 * ```
 * @throws StorageError "INVALID" for a member that was removed or has not caught up since it
 *   joined, for a forgotten flag, and when the WAL can't be written
 */
export async function forceNewCluster(
  log: OpenedRaftLog,
  options: ForceOptions,
): Promise<OpenedRaftLog> {
  const { isRemoved = false, logger } = options;
  const commit = Math.max(log.hardState.commit, options.consistentIndex);
  const committed = log.entries.filter(({ index }) => index <= commit);
  const { members, removed } = membersOf(log, committed);
  if (isRemoved || removed.has(log.memberId)) throw removedMember(log.memberId);
  // The commit index in the WAL may lag, and the tail is kept.
  const isAdded =
    members.has(log.memberId) || membersOf(log, log.entries).members.has(log.memberId);
  if (!isAdded) throw notCaughtUp(log.memberId);
  const dropped = [...members.keys()].filter((id) => id !== log.memberId).map(hexId);
  if (dropped.length > 0 && options.flagNote) throw forgottenFlag(dropped, options.flagNote);
  const { entries: tail, newTerm } = keepTail(log, commit);
  if (tail.length > 0) {
    logger.warn("keeping uncommitted WAL entries, which may never have been acknowledged", {
      "entry-index": commit + 1,
      "commit-index-from-wal": log.hardState.commit,
      "number-of-kept-entries": tail.length,
      "number-of-emptied-membership-changes": log.entries
        .slice(committed.length)
        .filter(({ type }) => type !== EntryType.Normal).length,
    });
  }
  const added = [...tail];
  if (dropped.length > 0) {
    const text = "--force-new-cluster removes all other members, raises the revision and compacts";
    logger.warn(text, { "removed-member-ids": dropped });
    // A torn write may have left a jump in the tail, but the others may have written on since then.
    const request = InternalRaftRequest.fromPartial({ revisionJump: await awaitJump(options) });
    const data = InternalRaftRequest.encode(request).finish();
    added.push({ type: EntryType.Normal, term: newTerm, index: commit + tail.length + 1, data });
  }
  added.push(...changesToSelf(log, members, { index: commit + added.length, term: newTerm }));
  const term = Math.max(log.hardState.term, added.at(-1)?.term ?? 0);
  const vote = term > log.hardState.term ? log.memberId : log.hardState.vote;
  const hardState: HardState = { term, vote, commit: commit + added.length };
  // The first entry replaces the whole tail, so a torn write would lose the rest of it.
  if (tail.length > 0) log.wal.beginSegment();
  await log.wal.append(hardState, added, { sync: true });
  logger.info("forcing restart member", {
    "cluster-id": hexId(log.clusterId),
    "local-member-id": hexId(log.memberId),
    "wal-commit-index": log.hardState.commit,
    "commit-index": hardState.commit,
  });
  const history = new HistoryBuilder(log.history);
  history.cutTo(commit);
  for (const entry of added) history.append(entry);
  return { ...log, hardState, entries: [...committed, ...added], history: history.build() };
}

/** Waits until the clock is credible, as it may not be just after the machine's start. */
async function awaitJump({ clock, logger, signal, get }: ForceOptions): Promise<RevisionJump> {
  for (let isFirst = true; ; isFirst = false) {
    const jump = jumpAt([clock.wallMs()], get);
    if (jump !== undefined) return jump;
    if (isFirst) logger.warn(`waiting to force a new cluster: ${wrongClockText(clock.wallMs())}`);
    await new Promise<void>((resolve) => clock.after(CLOCK_POLL_MS, resolve));
    signal?.throwIfAborted();
  }
}

/** Whether --force-new-cluster wrote this entry. Only its changes and the founders' have no id. */
export function isForcedChange({ type, term, data }: Entry): boolean {
  const change = decodeConfChange(type, data);
  return term > FOUNDING_TERM && change !== undefined && "id" in change && change.id === 0n;
}

/**
 * Records whether this start has the flag, so that the next one can tell a flag that was forgotten
 * from one that was given again. Call it after `forceNewCluster`, and before the member serves.
 */
export async function noteForceFlag(
  { fs, forceNewCluster = false }: { readonly fs: FileSystem; readonly forceNewCluster?: boolean },
  dataDir: DataDirPaths,
): Promise<void> {
  if (forceNewCluster === ((await findForceNote(fs, dataDir)) !== undefined)) return;
  const path = memberPath(dataDir, "forced");
  await (forceNewCluster ? fs.writeFile(path, new Uint8Array(0)) : fs.remove(path));
  await fs.syncDirectory(dataDir.memberDirectory);
}

/** The path of the note that the last start had the flag; undefined if it had not. */
export async function findForceNote(
  fs: FileSystem,
  dataDir: DataDirPaths,
): Promise<string | undefined> {
  const path = memberPath(dataDir, "forced");
  return (await fs.stat(path)) && path;
}

function forgottenFlag(others: readonly string[], note: string): StorageError {
  return new StorageError(
    "INVALID",
    "--force-new-cluster was also set at the last start, and the cluster now has the other " +
      `members ${others.join(", ")}. Removing them would split the cluster, and could lose ` +
      `acknowledged writes. Start without the flag. If they are gone for good, delete ${note} ` +
      "and start with the flag again. Nothing was changed.",
  );
}

/** Its id can't be added again, so the changes would leave a cluster without a voter. */
function removedMember(id: MemberId): StorageError {
  return new StorageError(
    "INVALID",
    `--force-new-cluster can't bring back member ${hexId(id)}, which was removed from its cluster. ` +
      "To found a cluster on its data, run kvorumutl snapshot save FILE --data-dir DIR, and restore " +
      "that into a new directory. Nothing was changed.",
  );
}

/** It lacks entries from before its addition, which may be all keys and users. */
function notCaughtUp(id: MemberId): StorageError {
  return new StorageError(
    "INVALID",
    `--force-new-cluster can't begin a cluster on member ${hexId(id)}, which has not caught up ` +
      "since it joined, and lacks some or all of the cluster's data. Force another member. If no " +
      "other has data, empty this member's data directory, and restore the backup or a snapshot " +
      "(docs/operations/recovery.md#all-disks-are-lost). Nothing was changed.",
  );
}

/** Whether each member is a voter after the committed entries, and whom these have removed. */
function membersOf(
  log: OpenedRaftLog,
  committed: readonly Entry[],
): { members: Map<MemberId, boolean>; removed: Set<MemberId> } {
  const removed = new Set<MemberId>();
  const { voters = [], learners = [] } = log.confState ?? {};
  const members = new Map([...voters, ...learners].map((id) => [id, voters.includes(id)]));
  for (const { type, data } of committed) {
    if (type !== EntryType.ConfChange) continue;
    const change = decodeConfChange(type, data);
    // Joint changes have entries of another type, and no member proposes any.
    assert(change !== undefined && "type" in change, "a conf change entry holds a conf change");
    if (change.type === ConfChangeType.RemoveNode) {
      if (isLastVoterOf(change.nodeId, members)) continue;
      if (members.delete(change.nodeId)) removed.add(change.nodeId);
    } else if (change.type !== ConfChangeType.UpdateNode) {
      members.set(change.nodeId, change.type === ConfChangeType.AddNode);
    }
  }
  return { members, removed };
}

/** This member first, so that there is always a voter; then the others go. */
function changesToSelf(
  log: OpenedRaftLog,
  members: ReadonlyMap<MemberId, boolean>,
  { index, term }: Position,
): Entry[] {
  const self = log.memberId;
  const context = new Uint8Array(0);
  const changes: Omit<ConfChange, "id">[] = [...members.keys()]
    .filter((id) => id !== self)
    .sort((left, right) => (left < right ? -1 : 1))
    .map((nodeId) => ({ type: ConfChangeType.RemoveNode, nodeId, context }));
  if (members.get(self) === false) changes.unshift(promotionOf(self));
  if (!members.has(self)) {
    const member = { id: self, peerUrls: [OWN_PEER_URL], isLearner: false };
    const json = memberToJson({ ...member, name: "", clientUrls: [] });
    changes.unshift({ type: ConfChangeType.AddNode, nodeId: self, context: utf8(json) });
  }
  return changes.map((change, i) => ({
    term,
    index: index + 1 + i,
    ...encodeConfChange({ id: 0n, ...change }),
  }));
}
