// Step 4 of the start (ARCHITECTURE.md): decides whether a store and a WAL belong together, and
// whether the WAL can continue the store. It is pure, and every rule is in `RULES`, so the start,
// the repair and the offline tools all reach the same verdict.

import { REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/backends";
import { hexId, type LogIndex } from "@kvorum/base";
import { type DataDirPaths, isWalApart, memberPath } from "../data-dir-paths.ts";
import { compareHistories } from "../history/compare-histories.ts";
import type { History } from "../history/history.ts";
import { StorageError } from "../storage-error.ts";
import type { Position } from "../stores/position.ts";
import { missingDatabase, receivedDatabasePath } from "../stores/received-marks.ts";
import { endsTooEarly } from "../wal/open-log.ts";
import { FOUNDING_TERM } from "../wal/records.ts";
import { newestSnapshotIndex, type WalSummary } from "./wal-summary.ts";

/** What the judge needs to know about a store. */
export interface StoreSummary {
  readonly position: Position;
  /** Undefined if the store records none. */
  readonly history: History | undefined;
  /** The ids of all members since the cluster was founded or restored, as `hexId` writes them. */
  readonly members: ReadonlySet<string>;
  /** It has revisions, but is still in the founding term. Only a restore leaves such a store. */
  readonly isRestored: boolean;
  readonly isPersistent: boolean;
}

export const EMPTY_STORE: StoreSummary = {
  position: { index: 0, term: 0 },
  history: undefined,
  members: new Set(),
  isRestored: false,
  isPersistent: true,
};

/** With no objection and nothing to install, the store fits the WAL. */
export interface Verdict {
  /** In the order of `RULES`. A start reports the first one. */
  readonly objections: readonly Objection[];
  /** A leader's snapshot must replace the store, and then be judged in its turn. */
  readonly install: LogIndex | undefined;
}

export interface Objection {
  readonly kind:
    | "foreignWal" // the WAL is not this store's, so none of it may be applied
    | "otherHistory" // the same, but either of the two may be the stranger
    | "storeLost" // the store lacks entries that the WAL no longer has
    | "walLost"; // the WAL lacks entries that it had
  readonly error: StorageError;
}

export interface Case {
  readonly paths: DataDirPaths;
  readonly store: StoreSummary;
  readonly wal: WalSummary;
}

interface Rule {
  readonly kind: Objection["kind"];
  readonly check: (found: Case) => StorageError | undefined;
  /** The rule concerns the WAL's entries, so it doesn't apply to a store that is to be replaced. */
  readonly isAboutEntries?: true;
}

const RULES: readonly Rule[] = [
  { kind: "foreignWal", check: restoreHasOwnWal },
  { kind: "walLost", check: ({ wal }) => (wal.isUnreadable ? wal.damage : undefined) },
  { kind: "foreignWal", check: walPrecedesRestore },
  // The saved history is compared before the store may be replaced, or the WAL be blamed.
  { kind: "otherHistory", check: (found) => historiesDiffer(found, found.wal.savedHistory) },
  { kind: "storeLost", check: storeIsBehind },
  { kind: "walLost", check: walLacksEntries, isAboutEntries: true },
  { kind: "foreignWal", check: membersAreUnknown, isAboutEntries: true },
  {
    kind: "otherHistory",
    check: (found) => historiesDiffer(found, found.wal.history),
    isAboutEntries: true,
  },
];

export function judge(found: Case): Verdict {
  const { received = 0 } = found.wal;
  const install = received > found.store.position.index ? received : undefined;
  const objections = RULES.flatMap(({ kind, check, isAboutEntries }) => {
    const error = isAboutEntries && install !== undefined ? undefined : check(found);
    return error === undefined ? [] : [{ kind, error }];
  });
  return { objections, install };
}

/** The WAL from before a restore would be applied to the restored data. */
function restoreHasOwnWal({ paths, store, wal }: Case): StorageError | undefined {
  if (store.position.term !== FOUNDING_TERM || !wal.hidesAnother) return undefined;
  const { path, walDirectory } = paths;
  const own = memberPath(paths, "wal");
  return new StorageError(
    "EXISTS",
    `${path} was restored with its log in ${own}, but --wal-dir names another in ${walDirectory}. ` +
      `Replace that log with the one from the restore; if it is there already, remove ${own}. ` +
      "Nothing was changed.",
    { path: walDirectory },
  );
}

/** The same for a restore that was given another --wal-dir. Its WAL has a record of its term. */
function walPrecedesRestore({ paths, store, wal }: Case): StorageError | undefined {
  const { snapshots } = wal;
  if (!store.isRestored || !isWalApart(paths) || snapshots.length === 0) return undefined;
  if (snapshots.some(({ term }) => term === FOUNDING_TERM)) return undefined;
  const { path, walDirectory } = paths;
  return new StorageError(
    "EXISTS",
    `${path} was restored from a snapshot, but the log in ${walDirectory} is from before that. ` +
      "Start with the --wal-dir that the restore was given.",
    { path: walDirectory },
  );
}

function historiesDiffer(
  { paths, store, wal }: Case,
  logged: History | undefined,
): StorageError | undefined {
  const { history: stored, position } = store;
  if (stored !== undefined) return logged && contradiction(paths, { stored, logged });
  if (position.index === 0 || wal.historyMark === undefined) return undefined;
  return otherHistory(
    paths,
    "the store of this WAL records its history, but this store doesn't: it is from a restore, " +
      `from etcd or from before an upgrade. If it is this WAL's after all, delete ${wal.historyMark}`,
  );
}

/** @returns an error "OTHER_HISTORY" if the two can't come from one cluster */
export function contradiction(
  paths: DataDirPaths,
  { stored, logged }: Readonly<Record<"stored" | "logged", History>>,
): StorageError | undefined {
  const store = { name: "the store", history: stored };
  const found = compareHistories(store, { name: "the WAL", history: logged });
  return found.kind === "other" ? otherHistory(paths, found.difference) : undefined;
}

function otherHistory({ engineDirectory, walDirectory }: DataDirPaths, why: string): StorageError {
  return new StorageError(
    "OTHER_HISTORY",
    `the store in ${engineDirectory} is of another history than the WAL in ${walDirectory}: ` +
      `${why}. Nothing of the WAL was applied. Check --data-dir and --wal-dir, and put back the ` +
      "two that belong together",
    { path: engineDirectory, isStoreLost: true },
  );
}

/** A store may be behind the newest snapshot record only if the entries lead to that record. */
function storeIsBehind({ paths, store, wal }: Case): StorageError | undefined {
  const stored = store.position.index;
  const available = Math.max(stored, wal.received ?? 0);
  const newest = newestSnapshotIndex(wal);
  if (newest <= available) return undefined;
  // The WAL of a restore begins at index 1, like any other, but has none of the data.
  if (wal.snapshots.some(({ term, index }) => term === FOUNDING_TERM && index > available))
    return lostStore(paths);
  const { damage: cause } = wal;
  // A read that fails says nothing about the WAL.
  if (cause === undefined ? wal.lastIndex >= newest : cause.code === "IO") return undefined;
  if (!store.isPersistent) return missingDatabase(receivedDatabasePath(paths, newest), cause);
  if (stored === 0) return lostStore(paths, cause);
  const { engineDirectory } = paths;
  return new StorageError(
    "NOT_FOUND",
    // The text in parentheses is etcd's, which operators search for.
    `${engineDirectory} is at index ${stored}, but the WAL needs the store of index ` +
      `${newest}: it was rolled back, or a snapshot of the leader was deleted (failed to ` +
      "find database snapshot file (snap: snapshot file doesn't exist))",
    { path: engineDirectory, cause, isStoreLost: true, remedy: REPAIR_MEMBER },
  );
}

function lostStore({ engineDirectory }: DataDirPaths, cause?: unknown): StorageError {
  return new StorageError(
    "NOT_FOUND",
    `${engineDirectory} has lost its data, and the log does not have them all`,
    {
      path: engineDirectory,
      cause,
      isStoreLost: true,
      remedy: `if its files were moved, or their disk is not mounted, put them back; otherwise ${REPAIR_MEMBER}`,
    },
  );
}

function walLacksEntries({ store, wal }: Case): StorageError | undefined {
  if (wal.isUnreadable) return undefined;
  return wal.damage ?? (wal.end && endsTooEarly(wal.end, store.position.index));
}

/** The entries of another cluster's WAL would be applied to the store. */
function membersAreUnknown({ paths, store, wal }: Case): StorageError | undefined {
  const { ids, firstMembers } = wal;
  if (ids === undefined || firstMembers.length === 0 || store.members.size === 0) return undefined;
  if ([ids.memberId, ...firstMembers].some((id) => store.members.has(hexId(id)))) return undefined;
  const { path, walDirectory } = paths;
  return new StorageError(
    "EXISTS",
    `the log in ${walDirectory} is of cluster ${hexId(ids.clusterId)}, and the data in ${path} know ` +
      "none of its members. Name the log of these data with --wal-dir. Nothing of it was applied.",
    { path: walDirectory },
  );
}

/** For a directory without a WAL. If its store has data, the last acknowledged writes are lost. */
export function refuseLostWal({ path, walDirectory }: DataDirPaths, position: Position): void {
  if (position.index === 0) return;
  throw new StorageError(
    "NOT_FOUND",
    `${path} holds data up to index ${position.index}, but there is no log in ${walDirectory}. If ` +
      "the WAL is kept elsewhere, name its directory with --wal-dir; if it was lost, " +
      `${REPLACE_MEMBER}. kvorumutl snapshot save --accept-wal-loss makes a snapshot of these ` +
      "data. Nothing was changed.",
    { path: walDirectory },
  );
}
