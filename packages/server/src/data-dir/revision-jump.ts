// The jump: how a new history gets revisions that no client has seen. A restore, a forced start and
// a salvage all take the new revision from the clock, and compact up to it.
//
// The clock counts revisions faster than a cluster writes them. So a jump lands beyond all earlier
// histories, even those that the store knows nothing of, such as an earlier restore of its snapshot.
//
// A store is ahead of the clock after a wrong clock or an explicit bump. Its next jump records an
// offset, which all later jumps add to the clock. So they too land in the order of their times.
//
//   restore        writes member/jumping; the first leader proposes the entry
//   forced start   writes the entry into the WAL
//   salvage        writes the result into the new store
import type { raftinternalpb } from "@kvorum/api";
import {
  bigintToBytes,
  type FileSystem,
  type LogIndex,
  type MainRevision,
  utf8,
  utf8Text,
} from "@kvorum/base";
import { storedNumber } from "@kvorum/mvcc";
import { type DataDirPaths, memberPath } from "./data-dir-paths.ts";
import { StorageError } from "./storage-error.ts";
import type { Get } from "./stores/position.ts";

export type RevisionJump = raftinternalpb.RevisionJump;

/** When the clock's revision was 0. */
const CLOCK_START_MS = Date.UTC(2026, 0, 1);
/** A cluster must write fewer revisions than this, on average since its last jump. */
const REVISIONS_PER_MS = 100;
/**
 * A clock outside these revisions is wrong: it shows a time before this code was written, or after
 * 2054. Source of the end: Lua prints numbers from 10^14 on as floats.
 */
const CLOCK_REVISIONS = { min: 3e12, max: 9e13 };

/** How often a member that waits for its clock reads it. */
export const CLOCK_POLL_MS = 1_000;

/** In the bucket "meta": the revision of the store's last jump. */
const LAST_JUMP_KEY = utf8("revisionJump");
/** In the bucket "meta": what jumps add to the clock's revision. Most stores have none. */
const OFFSET_KEY = utf8("revisionOffset");

/**
 * The jump of a store at the latest of these times that is credible.
 * @returns undefined if none is; `wrongClockText` says what to do then
 */
export function jumpAt(wallTimesMs: readonly number[], get: Get): RevisionJump | undefined {
  const { min, max } = CLOCK_REVISIONS;
  const credible = wallTimesMs
    .map((wallMs) => (Math.floor(wallMs) - CLOCK_START_MS) * REVISIONS_PER_MS)
    .filter((revision) => revision > min && revision <= max);
  if (credible.length === 0) return undefined;
  const clockRevision = Math.max(...credible);
  return {
    revision: clockRevision + storedNumber(get("meta", OFFSET_KEY), "meta/revisionOffset"),
    // This gives the least offset that lifts every credible clock above the store.
    bump: clockRevision - min,
    restoredRevision: 0,
    clockRevision,
  };
}

export function wrongClockText(wallMs: number): string {
  return (
    `the clock shows ${new Date(wallMs).toISOString()}, but a new history takes its revision ` +
    "from a time between 2026-12-15 and 2054. Set the clock of this machine"
  );
}

/** The revision after the jump. @param latest the highest revision that is known to be used */
export function targetOf({ revision, bump }: RevisionJump, latest: MainRevision): MainRevision {
  return revision > latest ? revision : latest + bump;
}

/** @returns 0 if the store has never jumped */
export function readLastJump(get: Get): MainRevision {
  return storedNumber(get("meta", LAST_JUMP_KEY), "meta/revisionJump");
}

/** The records of a jump that has landed at `revision`. An entry of 0.6.0 records no offset. */
export function jumpPuts({ clockRevision }: RevisionJump, revision: MainRevision) {
  const put = (key: Uint8Array, value: number) =>
    ({ bucket: "meta", key, value: bigintToBytes(BigInt(value)) }) as const;
  const offset = clockRevision > 0 ? revision - clockRevision : 0;
  return [put(LAST_JUMP_KEY, revision), ...(offset > 0 ? [put(OFFSET_KEY, offset)] : [])];
}

/** Whether a store that was restored at this revision has yet to jump; false for 0. */
export function isJumpPending(get: Get, restoredRevision: MainRevision): boolean {
  return restoredRevision > 0 && readLastJump(get) <= restoredRevision;
}

export interface JumpMark {
  /** The revision at which the member was restored; 0 without a mark. */
  readonly restoredRevision: MainRevision;
  /** What the restoring tool's clock showed; 0 in a mark of 0.6.0. */
  readonly restoredAtMs: number;
  /** After a restore at a start, the index at which its store is placed. */
  readonly index?: LogIndex;
}

interface MarkLocation {
  readonly fs: FileSystem;
  readonly dataDir: Pick<DataDirPaths, "memberDirectory">;
}

/**
 * Marks a restored member's directory. The mark is not in the store, so no snapshot carries it into
 * another cluster, and a repair keeps it.
 */
export async function writeJumpMark({ fs, dataDir }: MarkLocation, mark: JumpMark) {
  const { restoredRevision, restoredAtMs, index = [] } = mark;
  const text = `${[restoredRevision, Math.max(0, Math.floor(restoredAtMs))].concat(index).join(" ")}\n`;
  await fs.writeFile(memberPath(dataDir, "jumping"), utf8(text));
  await fs.syncDirectory(dataDir.memberDirectory);
}

/** @throws StorageError "CORRUPT" */
export async function readJumpMark({ fs, dataDir }: MarkLocation): Promise<JumpMark> {
  const path = memberPath(dataDir, "jumping");
  if ((await fs.stat(path)) === undefined) return { restoredRevision: 0, restoredAtMs: 0 };
  const text = utf8Text(await fs.readFile(path));
  const [, revision, timeMs = 0, index] =
    /^([1-9]\d{0,15})(?: (\d{1,16}))?(?: (\d{1,16}))?\n$/.exec(text) ?? [];
  const mark = { restoredRevision: Number(revision), restoredAtMs: Number(timeMs) };
  if (revision) return index === undefined ? mark : { ...mark, index: Number(index) };
  const message = `${path} holds no revision, but ${JSON.stringify(text)}: restore the member again`;
  throw new StorageError("CORRUPT", message, { path });
}

/** Call it once the jump is durable. A mark that comes back after a crash has no effect. */
export function removeJumpMark({ fs, dataDir }: MarkLocation): Promise<void> {
  return fs.remove(memberPath(dataDir, "jumping"));
}

/**
 * For tools that hand a stopped member's data on.
 * @throws StorageError "INVALID" if the store still has the revisions of its snapshot
 */
export async function refusePendingJump(location: MarkLocation, get: Get): Promise<void> {
  if (!isJumpPending(get, (await readJumpMark(location)).restoredRevision)) return;
  throw new StorageError(
    "INVALID",
    "this member was restored, and gets its new revision only from its first leader. Start the " +
      "restored members until they serve, or use the snapshot that they were restored from",
  );
}
