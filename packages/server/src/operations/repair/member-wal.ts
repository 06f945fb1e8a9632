import type { ClusterId, FileSystem, LogIndex, MemberId, Term } from "@kvorum/base";
import {
  ConfChangeType,
  decodeConfChange,
  type Entry,
  EntryType,
  type HardState,
} from "@kvorum/raft";
import { type DataDirPaths, dataDirPaths } from "../../data-dir/data-dir-paths.js";
import { type History, historyFrom } from "../../data-dir/history/history.js";
import {
  decodeMembership,
  type SnapMembership,
} from "../../data-dir/snap-files/membership-json.js";
import { SnapStore } from "../../data-dir/snap-files/snap-store.js";
import { StorageError } from "../../data-dir/storage-error.js";
import type { EntryReader, WantedEntries } from "../../data-dir/wal/entry-reader.js";
import { readOutline, readWal, type WalContent } from "../../data-dir/wal/read-wal.js";
import { FOUNDING_TERM, type WalSnapshot } from "../../data-dir/wal/records.js";
import { memberFromJson } from "../../shared/cluster/cluster-member.js";

export interface WalMember {
  readonly isVoter: boolean;
  /** Empty if neither a .snap file nor an entry names them. */
  readonly peerUrls: readonly string[];
}

export interface ReadMemberWalOptions {
  readonly fs: FileSystem;
  readonly dataDir: DataDirPaths;
  /** Reads only from the newest snapshot record on, which is cheap enough for a running member. */
  readonly isNewestOnly?: boolean;
}

interface Log {
  readonly base: WalSnapshot;
  readonly content: WalContent;
  readonly history: History;
}

/** A summary of a member's WAL, from which a repair decides which stores the WAL can continue. */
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
  /** The members that the newest .snap file names as removed. */
  readonly removed: readonly MemberId[];
  /** Where each term begins, ascending from `base`. */
  readonly #terms: WalSnapshot[];
  readonly #confChanges: readonly Entry[];
  readonly #snapMembers: SnapMembership["members"];

  /**
   * Reads the WAL without changing it.
   * @throws StorageError if the WAL is corrupt, or is not this data directory's
   */
  static async read(options: ReadMemberWalOptions): Promise<MemberWal> {
    const { records, saved } = await readRecords(options);
    const membership = await readSnapMembership(options, records);
    const { content, ...log } = await readLongestLog(options, records, saved);
    return new MemberWal(content, { records, ...log }, membership);
  }

  private constructor(
    { metadata, hardState, entries }: WalContent,
    { records, base, history }: Omit<Log, "content"> & { readonly records: readonly WalSnapshot[] },
    membership: SnapMembership | undefined,
  ) {
    this.memberId = metadata.memberId;
    this.clusterId = metadata.clusterId;
    this.hardState = hardState;
    this.base = base;
    this.snapshots = records.filter(({ index }) => index >= base.index);
    this.lastIndex = this.base.index + entries.length;
    this.history = history;
    this.removed = membership?.removed ?? [];
    this.#snapMembers = membership?.members ?? [];
    this.#terms = [this.base];
    for (const { index, term } of entries) {
      if (term !== this.#terms.at(-1)!.term) this.#terms.push({ index, term });
    }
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
    if (index > this.lastIndex) return undefined;
    return this.#terms.findLast((begin) => begin.index <= index)?.term;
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
    for (let next = first; next <= last; ) {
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

/**
 * Reads the committed snapshot records from which the member could start, in ascending order. Also
 * returns the history that the WAL has saved.
 */
async function readRecords(options: ReadMemberWalOptions) {
  const { fs, dataDir, isNewestOnly = false } = options;
  const readNewest = () => readOutline(fs, dataDir.walDirectory, Number.MAX_SAFE_INTEGER);
  const { snapshots: found, history: saved } = isNewestOnly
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
  return { records: records.slice(isNewestOnly ? -1 : Math.max(0, restored)), saved };
}

/**
 * Reads the log from the oldest record after which it has no gap. A binary search finds that
 * record, because a log without a gap after one record has none after the later ones.
 */
async function readLongestLog(
  { fs, dataDir }: ReadMemberWalOptions,
  records: readonly WalSnapshot[],
  saved: Uint8Array | undefined,
): Promise<Log> {
  const loading = { applied: Number.MAX_SAFE_INTEGER, bytesMax: 0 };
  const read = async (base: WalSnapshot): Promise<Log> => {
    const history = historyFrom(saved, base);
    const onEntry = (entry: Entry) => history.append(entry);
    const content = await readWal({
      fs,
      directory: dataDir.walDirectory,
      snapshot: base,
      loading,
      onEntry,
    });
    history.cutTo(base.index + content.entries.length);
    return { base, content, history: history.build(content.hardState.commit) };
  };
  let longest: Log | undefined;
  // Usually the oldest record will do, so it is tried first.
  for (let low = 0, high = records.length - 1, at = 0; low < high; at = (low + high) >>> 1) {
    const log = await read(records[at]!).catch((error: unknown) => {
      if (!(error instanceof StorageError) || error.code === "IO") throw error;
    });
    if (log === undefined || log.content.replacedBy !== undefined) low = at + 1;
    else [longest, high] = [log, at];
  }
  return longest ?? (await read(records.at(-1)!));
}

/**
 * Reads the members from the newest .snap file that the WAL records. The .snap files always stay in
 * the data directory, so this also detects a --wal-dir that belongs to another member.
 */
async function readSnapMembership(
  { fs, dataDir }: ReadMemberWalOptions,
  records: readonly WalSnapshot[],
): Promise<SnapMembership | undefined> {
  const { path, snapDirectory, walDirectory } = dataDir;
  const { found, broken } = await new SnapStore({ fs, directory: snapDirectory }).loadNewest(
    records,
  );
  if (found !== undefined) return decodeMembership(found.snapshot.data);
  const isApart = walDirectory !== dataDirPaths(path).walDirectory;
  if (!isApart || broken.length > 0 || records.at(-1)!.index === 0) return undefined;
  throw new StorageError(
    "EXISTS",
    `the WAL in ${walDirectory} records none of the .snap files in ${snapDirectory}, so it may be ` +
      "another member's. Name this member's WAL with --wal-dir",
    { path: walDirectory },
  );
}
