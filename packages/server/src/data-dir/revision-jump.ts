// The jump: how a new history gets revisions that no client has seen. A restore, a forced start and
// a salvage all take the new revision from the clock, and compact up to it.
//
// The clock counts revisions faster than a cluster writes them. So a jump lands beyond all earlier
// histories, even those that the store knows nothing of, such as an earlier restore of its snapshot.
//
//   restore        writes member/jumping; the first leader proposes the entry
//   forced start   writes the entry into the WAL
//   salvage        writes the result into the new store
import type { raftinternalpb } from "@kvorum/api";
import { bigintToBytes, type FileSystem, type MainRevision, utf8, utf8Text } from "@kvorum/base";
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

/** The least jump if the clock is wrong. Source: etcd's advice for a restore. */
export const REVISION_BUMP = 1_000_000_000;
/** Up to this much is added to that, by the time, so that two such jumps differ too. */
const BUMP_SPREAD = 10 * REVISION_BUMP;

/** In the bucket "meta": the revision of the store's last jump. */
const LAST_JUMP_KEY = utf8("revisionJump");

/** The jump of a history that begins at this time. */
export function jumpAt(wallMs: number): RevisionJump {
  const nowMs = Math.max(0, Math.floor(wallMs));
  const revision = (nowMs - CLOCK_START_MS) * REVISIONS_PER_MS;
  return {
    revision: revision >= CLOCK_REVISIONS.min && revision <= CLOCK_REVISIONS.max ? revision : 0,
    bump: REVISION_BUMP + ((nowMs * REVISIONS_PER_MS) % BUMP_SPREAD),
    restoredRevision: 0,
  };
}

/** The revision after the jump. @param latest the highest revision that is known to be used */
export function targetOf({ revision, bump }: RevisionJump, latest: MainRevision): MainRevision {
  return revision > latest ? revision : latest + bump;
}

/** @returns 0 if the store has never jumped */
export function readLastJump(get: Get): MainRevision {
  return storedNumber(get("meta", LAST_JUMP_KEY), "meta/revisionJump");
}

/** The record that `readLastJump` reads. */
export function lastJumpPut(revision: MainRevision) {
  return { bucket: "meta", key: LAST_JUMP_KEY, value: bigintToBytes(BigInt(revision)) } as const;
}

/** Whether a store that was restored at this revision has yet to jump; false for 0. */
export function isJumpPending(get: Get, restoredRevision: MainRevision): boolean {
  return restoredRevision > 0 && readLastJump(get) <= restoredRevision;
}

interface MarkLocation {
  readonly fs: FileSystem;
  readonly dataDir: Pick<DataDirPaths, "memberDirectory">;
}

/**
 * Marks a restored member's directory. The mark is not in the store, so no snapshot carries it into
 * another cluster, and a repair keeps it.
 */
export async function writeJumpMark({ fs, dataDir }: MarkLocation, restoredRevision: MainRevision) {
  await fs.writeFile(memberPath(dataDir, "jumping"), utf8(`${restoredRevision}\n`));
  await fs.syncDirectory(dataDir.memberDirectory);
}

/**
 * @returns the revision at which the member was restored; 0 without a mark
 * @throws StorageError "CORRUPT"
 */
export async function readJumpMark({ fs, dataDir }: MarkLocation): Promise<MainRevision> {
  const path = memberPath(dataDir, "jumping");
  if ((await fs.stat(path)) === undefined) return 0;
  const text = utf8Text(await fs.readFile(path));
  if (/^[1-9]\d{0,15}\n$/.test(text)) return Number(text);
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
  if (!isJumpPending(get, await readJumpMark(location))) return;
  throw new StorageError(
    "INVALID",
    "this member was restored, and gets its new revision only from its first leader. Start the " +
      "restored members until they serve, or use the snapshot that they were restored from",
  );
}
