import { type ClusterId, type LogIndex, type MemberId, withoutRemedy } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { startFor, summarizeWal } from "../../data-dir/judge/wal-summary.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { Position } from "../../data-dir/stores/position.ts";
import { entriesToApply } from "../offline/entries-to-apply.ts";
import type { Salvage } from "./salvage.ts";

/** The entries that a WAL has after a store's position. The WAL may have a gap before them. */
export interface SalvageLog {
  /** Undefined if nothing of the WAL is readable. */
  readonly ids: { readonly memberId: MemberId; readonly clusterId: ClusterId } | undefined;
  /**
   * The entries after the store's position that the WAL no longer has; undefined if it has them
   * all.
   */
  readonly gap: { readonly first: LogIndex; readonly last: LogIndex } | undefined;
  /** Why the WAL may lack entries at its end. */
  readonly damage: string | undefined;
  /** The number of `entries`. */
  readonly count: number;
  /** Yields the entries, except for membership changes. */
  entries(): AsyncIterable<Entry>;
}

/**
 * Reads what is left of the WAL after a store's position.
 * If the WAL is corrupt, these are the entries before the corruption.
 */
export async function readSalvageLog(
  { fs, dataDir, wal, stores }: Salvage,
  known: Position | undefined,
): Promise<SalvageLog> {
  const position = known ?? { index: 0, term: 0 };
  const place = { fs, directory: dataDir.walDirectory };
  const log = await summarizeWal(
    { fs, dataDir },
    {
      applied: position.index,
      // After a gap, the entries from the oldest record on are all that is left.
      chooseStart: (snapshots) => startFor(snapshots, position.index) ?? snapshots[0] ?? position,
      ...(wal && { outline: { snapshots: wal.snapshots, history: undefined } }),
    },
  );
  if (log.damage !== undefined && !isWalDamage(log.damage)) throw log.damage;
  let damage = log.damage && withoutRemedy(log.damage);
  const none = { ids: log.ids, gap: undefined, count: 0, async *entries() {} };
  if (log.ids === undefined) return { ...none, damage };
  // Without the store's position no entry is applied. Applying one twice could revive a deleted
  // key.
  if (known === undefined)
    return { ...none, damage: "the store no longer says which of its entries it has" };
  const { start: snapshot, hardState } = log;
  const atStore = log.entries.find(({ index }) => index === position.index) ?? position;
  const isReplaced = atStore.term !== position.term;
  const entries = isReplaced ? [] : log.entries;
  const after = Math.max(position.index, snapshot.index);
  const lastIndex = snapshot.index + entries.length;
  const needed = Math.max(hardState.commit, after);
  // Another store may show that there were more entries than the WAL knows of.
  const newest = Math.max(needed, ...stores.map((store) => store.position?.index ?? 0));
  if (lastIndex < newest) damage ??= `it ends with entry ${lastIndex}, before entry ${newest}`;
  return {
    ids: log.ids,
    gap: after > position.index ? { first: position.index + 1, last: after } : undefined,
    damage,
    count: Math.max(0, lastIndex - after),
    async *entries() {
      const range = { after, commit: needed };
      for await (const entry of entriesToApply(place, { entries, hardState }, range)) {
        if (entry.type === EntryType.Normal) yield entry;
      }
    },
  };
}

/** Whether an error shows that the WAL is corrupt or missing. An IO error may be transient. */
export function isWalDamage(error: unknown): error is StorageError {
  const codes: readonly StorageError["code"][] = ["NOT_FOUND", "CORRUPT", "SNAPSHOT_MISMATCH"];
  return error instanceof StorageError && codes.includes(error.code);
}
