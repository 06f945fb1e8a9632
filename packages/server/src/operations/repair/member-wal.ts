import type { Backend } from "@kvorum/backends";
import type { ClusterId, LogIndex, MemberId, Term } from "@kvorum/base";
import {
  ConfChangeType,
  decodeConfChange,
  type Entry,
  EntryType,
  type HardState,
} from "@kvorum/raft";
import { type DataDirPaths, isWalApart } from "../../data-dir/data-dir-paths.ts";
import { type History, readStoredHistory } from "../../data-dir/history/history.ts";
import { EMPTY_STORE, judge } from "../../data-dir/judge/judge.ts";
import {
  type SummarizedWal,
  summarizeWal,
  type WalLocation,
  type WalSummary,
} from "../../data-dir/judge/wal-summary.ts";
import {
  decodeMembership,
  type SnapMembership,
} from "../../data-dir/snap-files/membership-json.ts";
import { SnapStore } from "../../data-dir/snap-files/snap-store.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { readPosition } from "../../data-dir/stores/position.ts";
import type { EntryReader, WantedEntries } from "../../data-dir/wal/entry-reader.ts";
import { readOutline, type WalOutline } from "../../data-dir/wal/read-wal.ts";
import { FOUNDING_TERM, type WalSnapshot } from "../../data-dir/wal/records.ts";
import { isLastVoterOf } from "../../replication/membership/last-voter.ts";
import { memberFromJson } from "../../shared/cluster/cluster-member.ts";

export interface WalMember {
  readonly isVoter: boolean;
  /** Empty if neither a .snap file nor an entry names them. */
  readonly peerUrls: readonly string[];
}

export interface ReadMemberWalOptions extends WalLocation {
  /** Reads only from the newest snapshot record on, which is cheap enough for a running member. */
  readonly isNewestOnly?: boolean;
}

/**
 * A member's WAL from its oldest usable snapshot record on, and the members that it names. A repair
 * decides from it which stores the WAL can continue.
 */
export class MemberWal {
  readonly memberId: MemberId;
  readonly clusterId: ClusterId;
  readonly hardState: HardState;
  /**
   * The oldest snapshot record after which the log has no gap. A store must be at least this new.
   */
  readonly base: WalSnapshot;
  /** The committed snapshot records from `base` on, ascending. */
  readonly snapshots: readonly WalSnapshot[];
  /** The log's last entry, committed or not. */
  readonly lastIndex: LogIndex;
  readonly history: History;
  /** The history as last saved. Unlike `history`, it has the revision at which each term began. */
  readonly savedHistory: History | undefined;
  /** The members that the newest .snap file names as removed. */
  readonly removed: readonly MemberId[];
  readonly #paths: DataDirPaths;
  readonly #summary: WalSummary;
  readonly #confChanges: readonly Entry[];
  readonly #snapMembers: SnapMembership["members"];

  /**
   * Reads the WAL without changing it.
   * @throws StorageError if the WAL is corrupt, or is not this data directory's
   */
  static async read(options: ReadMemberWalOptions): Promise<MemberWal> {
    const outline = await readRecords(options);
    const membership = await readSnapMembership(options, outline.snapshots);
    return new MemberWal(options.dataDir, await readLongestLog(options, outline), membership);
  }

  private constructor(
    paths: DataDirPaths,
    { entries, collected, ...summary }: SummarizedWal,
    membership: SnapMembership | undefined,
  ) {
    this.#paths = paths;
    this.#summary = summary;
    this.memberId = summary.ids!.memberId;
    this.clusterId = summary.ids!.clusterId;
    this.hardState = summary.hardState;
    this.base = summary.start;
    this.snapshots = summary.snapshots.filter(({ index }) => index >= this.base.index);
    this.lastIndex = summary.lastIndex;
    this.history = summary.history;
    this.savedHistory = summary.savedHistory;
    this.removed = membership?.removed ?? [];
    this.#snapMembers = membership?.members ?? [];
    this.#confChanges = entries
      .filter(({ type }) => type === EntryType.ConfChange)
      .map((entry) => ({ ...entry, data: Uint8Array.from(entry.data) }));
  }

  /**
   * Whether the log has all entries from index 1 on, so that it can rebuild the store from nothing.
   */
  get isComplete(): boolean {
    return this.base.index === 0;
  }

  /** The term of an entry; undefined before `base` and after `lastIndex`. */
  termAt(index: LogIndex): Term | undefined {
    return this.#summary.termAt(index);
  }

  /**
   * Reads only the store's position and history, since the rest of it may be corrupt.
   * @throws StorageError "OTHER_HISTORY"
   */
  refuseOtherHistory(backend: Backend): void {
    const get = backend.get.bind(backend);
    const store = { ...EMPTY_STORE, position: readPosition(get), history: readStoredHistory(get) };
    const { objections } = judge({ paths: this.#paths, store, wal: this.#summary });
    const objection = objections.find(({ kind }) => kind === "otherHistory");
    if (objection !== undefined) throw objection.error;
  }

  /**
   * The members after the entry at `index`. The result may include a member whose addition was
   * refused when it was applied, because the log doesn't record the refusal.
   */
  membersAt(index: LogIndex): Map<MemberId, WalMember> {
    const start = this.snapshots.findLast((record) => record.index <= index) ?? this.base;
    const { voters = [], learners = [] } = start.confState ?? {};
    const isVoter = new Map([...voters, ...learners].map((id) => [id, voters.includes(id)]));
    const urls = new Map(this.#snapMembers.map(({ id, peerUrls }) => [id, peerUrls]));
    for (const entry of this.#confChanges) {
      const change = entry.index <= index ? decodeConfChange(entry.type, entry.data) : undefined;
      if (change === undefined || !("nodeId" in change)) continue;
      const { type, nodeId, context } = change;
      const named =
        context.length > 0 ? memberFromJson(Buffer.from(context).toString()) : undefined;
      if (named?.peerUrls.length) urls.set(nodeId, named.peerUrls);
      if (entry.index <= start.index || type === ConfChangeType.UpdateNode) continue;
      if (type === ConfChangeType.RemoveNode && isLastVoterOf(nodeId, isVoter)) continue;
      if (type === ConfChangeType.RemoveNode) isVoter.delete(nodeId);
      else isVoter.set(nodeId, type === ConfChangeType.AddNode || isVoter.get(nodeId) === true);
    }
    return new Map(
      [...isVoter].map(([id, isVoter]) => [id, { isVoter, peerUrls: urls.get(id) ?? [] }]),
    );
  }

  /** The last entry up to `index` that may have changed the members; undefined if none has. */
  lastMembershipChange(index: LogIndex): LogIndex | undefined {
    return this.#confChanges.findLast((entry) => entry.index <= index)?.index;
  }

  /** The first entry after `index` that adds a learner; undefined if none does. */
  nextLearnerAddition(index: LogIndex): LogIndex | undefined {
    return this.#confChanges.find((entry) => {
      const change = entry.index > index ? decodeConfChange(entry.type, entry.data) : undefined;
      return change && "type" in change && change.type === ConfChangeType.AddLearnerNode;
    })?.index;
  }

  /** Reads the committed entries from `first` to `last` again, with their data. */
  async *entries(
    reader: EntryReader,
    { first, last, bytesMax }: Omit<WantedEntries, "termAt">,
  ): AsyncIterable<Entry> {
    const termAt = (index: LogIndex) => this.termAt(index);
    const confChanges = new Map(this.#confChanges.map((entry) => [entry.index, entry]));
    for (let next = first; next <= last;) {
      for (const entry of await reader.read({ first: next, last, termAt, bytesMax })) {
        // --force-new-cluster replaces entries with conf changes, and the reader may return the old
        // ones.
        yield confChanges.get(next++) ?? entry;
      }
    }
  }

  /**
   * Whether the committed entries or the newest .snap file say that the member `id` was removed.
   */
  isRemoved(id: MemberId): boolean {
    const { commit } = this.hardState;
    if (this.removed.includes(id)) return true;
    if (this.membersAt(commit).has(id)) return false;
    const changes = this.#confChanges.filter(({ index }) => index <= commit);
    return changes.some(({ index }) => this.membersAt(index - 1).has(id));
  }
}

/** Keeps the committed snapshot records from which the member could start, in ascending order. */
async function readRecords(options: ReadMemberWalOptions): Promise<WalOutline> {
  const { fs, dataDir, isNewestOnly = false } = options;
  const readNewest = () => readOutline(fs, dataDir.walDirectory, Number.MAX_SAFE_INTEGER);
  const { snapshots: found, history } = isNewestOnly
    ? await readNewest()
    : await readOutline(fs, dataDir.walDirectory).catch((error: unknown) => {
        // The corruption may be in old segments that await their purge. A member doesn't read those
        // at startup.
        if (!(error instanceof StorageError) || error.code !== "CORRUPT") throw error;
        return readNewest();
      });
  // If two records have the same index, the earlier one was never committed.
  const records = [...new Map(found.map((record) => [record.index, record])).values()];
  records.sort((left, right) => left.index - right.index);
  if (records.length === 0) {
    const path = dataDir.walDirectory;
    throw new StorageError("NOT_FOUND", `the WAL in ${path} has no snapshot record`, { path });
  }
  // Records before a restore are dropped. A restored log begins at index 1 like any other, but its
  // entries don't contain the restored data.
  const restored = records.findLastIndex(({ term }) => term === FOUNDING_TERM);
  return { snapshots: records.slice(isNewestOnly ? -1 : Math.max(0, restored)), history };
}

/**
 * Reads the log from the oldest record after which it has no gap. A binary search finds that
 * record, because a log without a gap after one record has none after the later ones.
 */
async function readLongestLog(location: WalLocation, outline: WalOutline): Promise<SummarizedWal> {
  const { snapshots: records } = outline;
  const read = (base: WalSnapshot) =>
    summarizeWal(location, { applied: base.index, outline, chooseStart: () => base });
  let longest: SummarizedWal | undefined;
  // Usually the oldest record will do, so it is tried first.
  for (let low = 0, high = records.length - 1, at = 0; low < high; at = (low + high) >>> 1) {
    const log = await read(records[at]!);
    if (log.damage?.code === "IO") throw log.damage;
    if (log.damage || log.collected?.content.replacedBy) low = at + 1;
    else [longest, high] = [log, at];
  }
  longest ??= await read(records.at(-1)!);
  if (longest.damage !== undefined) throw longest.damage;
  return longest;
}

/**
 * Reads the members from the newest .snap file that the WAL records. The .snap files always stay in
 * the data directory, so this also detects a --wal-dir that belongs to another member.
 */
async function readSnapMembership(
  { fs, dataDir }: ReadMemberWalOptions,
  records: readonly WalSnapshot[],
): Promise<SnapMembership | undefined> {
  const { snapDirectory, walDirectory } = dataDir;
  const { found, broken } = await new SnapStore({ fs, directory: snapDirectory }).loadNewest(
    records,
  );
  if (found !== undefined) return decodeMembership(found.snapshot.data);
  if (!isWalApart(dataDir) || broken.length > 0 || records.at(-1)!.index === 0) return undefined;
  throw new StorageError(
    "EXISTS",
    `the WAL in ${walDirectory} records none of the .snap files in ${snapDirectory}, so it may be ` +
      "another member's. Name this member's WAL with --wal-dir",
    { path: walDirectory },
  );
}
