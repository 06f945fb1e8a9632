// Gives a member's store its history at the start, and keeps the WAL's copy of it.

import { createHash } from "node:crypto";
import { decodeProposal } from "@kvorum/api";
import { type LogIndex, type MemberId, messageOf, systemCode, waiterOf } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { AppliedHistory } from "../data-dir/history/applied-history.ts";
import {
  EMPTY_ORIGIN,
  encodeHistory,
  HistoryBuilder,
  type Origin,
  readStoredHistory,
} from "../data-dir/history/history.ts";
import { contradiction } from "../data-dir/judge/judge.ts";
import { writeHistoryMark } from "../data-dir/wal/history-mark.ts";
import { FOUNDING_TERM } from "../data-dir/wal/records.ts";
import type { Cluster } from "../shared/cluster/cluster.ts";
import { hasPublished } from "../shared/cluster/cluster-member.ts";
import type { OpenedStore } from "../state-machine/store/open-store.ts";
import type { MemberOptions } from "./member-options.ts";
import type { OpenedDisk } from "./open-disk.ts";

interface Parts {
  readonly options: MemberOptions;
  readonly disk: OpenedDisk;
  readonly opened: OpenedStore;
  readonly history: AppliedHistory;
}

/** The store's own history. A store without one takes the WAL's, up to its own index. */
export function historyOf(
  { clock }: Pick<MemberOptions, "clock">,
  disk: Pick<OpenedDisk, "backend" | "position"> & {
    readonly log: Pick<OpenedDisk["log"], "history">;
  },
): AppliedHistory {
  const { backend, log, position } = disk;
  const stored = readStoredHistory(backend.get.bind(backend));
  const builder = new HistoryBuilder(stored ?? log.history);
  builder.cutTo(position.index);
  // Before the first election the content itself tells the origin.
  builder.origin =
    builder.open?.term === FOUNDING_TERM ? stored?.origin : (stored?.origin ?? log.history.origin);
  return new AppliedHistory(clock, builder.build());
}

/**
 * Finds the origin of a store that has yet to see an election, and records the history.
 * @throws StorageError "OTHER_HISTORY" if the WAL began with other data
 */
export async function beginHistory(parts: Parts): Promise<void> {
  const { options, disk, opened, history } = parts;
  if (history.term === FOUNDING_TERM && history.build().origin === undefined) {
    options.logger.info("hashing the restored data, to compare them with the other members'");
    history.learnOrigin(await originOf(opened, options.signal));
    const other = contradiction(disk.dataDir, {
      stored: history.build(),
      logged: disk.log.history,
    });
    if (other !== undefined) throw other;
  }
  await recordHistory(parts);
}

/** For a store that was just opened or installed: makes its history durable in it and in the WAL. */
export async function recordHistory({ options, disk, opened, history }: Parts): Promise<void> {
  const { backend, buffered } = opened;
  const isRecorded = readStoredHistory(backend.get.bind(backend)) !== undefined;
  if (!isRecorded && history.index > 0) await buffered.flush();
  await disk.log.wal.saveHistory(encodeHistory(history.build()));
  if (!backend.capabilities.persistent) return;
  await writeHistoryMark(options.fs, disk.dataDir.walDirectory).catch((error: unknown) => {
    // A member can serve without the mark, as it must on a full disk.
    if (systemCode(error) === undefined) throw error;
    options.logger.warn("failed to mark the WAL", { error: messageOf(error) });
  });
}

/**
 * Equal for all members that were restored alike, by whichever tool. So it leaves out the members,
 * what a compaction may have removed by now, and the leases' TTLs, which depend on flags.
 */
export async function originOf(opened: OpenedStore, signal?: AbortSignal): Promise<Origin> {
  const { store, buffered, auth } = opened;
  const { hash, compactRevision } = await store.hashKv(0, waiterOf(signal));
  const sha = createHash("sha256").update(
    `${hash} ${compactRevision} ${auth.revision} ${auth.isEnabled}`,
  );
  let isEmpty = store.currentRevision === 1 && auth.revision <= 1;
  for (const bucket of ["lease", "alarm", "authUsers", "authRoles"] as const) {
    for (const [key, value] of await buffered.entries(bucket)) {
      sha.update(`${bucket} ${key.length} `).update(key);
      if (bucket !== "lease") sha.update(value);
      isEmpty = false;
    }
  }
  return isEmpty
    ? EMPTY_ORIGIN
    : { revision: store.currentRevision, hash: sha.digest().readBigUInt64BE() };
}

/** The members whose client URLs only the entries after `applied` have, committed or not. */
export function publishedIn(
  entries: readonly Entry[],
  { cluster, applied }: { readonly cluster: Cluster; readonly applied: LogIndex },
): Set<MemberId> {
  const published = new Set<MemberId>();
  if (applied > 0 && cluster.members().every(hasPublished)) return published;
  for (const { index, type, data } of entries) {
    if (index <= applied || type !== EntryType.Normal || data.length === 0) continue;
    const request = decodeProposal(data).other?.clusterMemberAttrSet;
    const attributes = request?.memberAttributes;
    if (request && attributes && hasPublished(attributes)) published.add(request.memberID);
  }
  return published;
}
