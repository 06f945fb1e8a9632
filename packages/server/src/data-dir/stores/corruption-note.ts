import { basename } from "node:path";
import type { FileSystem } from "@kvorum/base";
import type { DataDirPaths } from "../data-dir-paths.ts";
import { memberPath } from "../data-dir-paths.ts";

/**
 * member/corruption: a running member has met corruption in its store. A start skips records, so
 * without the note it might serve what is left. The note makes the next start check the whole store.
 */
export interface CorruptionNote {
  readonly error: string;
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number;
  /** The name of the engine's directory within the member's directory. */
  readonly directory: string;
  /** A quorum has outvoted the store. No check would find that, so the note itself is the proof. */
  readonly isDiverged?: boolean;
}

export interface NoteLocation {
  readonly fs: FileSystem;
  /** `engineDirectory` must be the one in use. */
  readonly dataDir: Pick<DataDirPaths, "memberDirectory" | "engineDirectory">;
}

const INCOMPLETE = "the member met corruption, but could not write down the error";

/**
 * A full disk or a crash leaves an empty or torn file, which still counts as a note.
 * @returns undefined if there is none, or if it is about a store that has been replaced since
 */
export async function readCorruptionNote(
  location: NoteLocation,
): Promise<CorruptionNote | undefined> {
  const { fs, dataDir } = location;
  const stat = await fs.stat(pathOf(location));
  if (stat === undefined) return undefined;
  const directory = basename(dataDir.engineDirectory);
  const note = parse(await fs.readFile(pathOf(location)));
  if (note === undefined) return { error: INCOMPLETE, timeMs: stat.modifiedMs, directory };
  return note.directory === directory ? note : undefined;
}

/** Durable when it resolves. @throws errors of the file system */
export async function writeCorruptionNote(
  location: NoteLocation,
  seen: Omit<CorruptionNote, "directory">,
): Promise<void> {
  // Written in place, since a full disk often still takes an empty file.
  try {
    await location.fs.writeFile(pathOf(location), encode(location, seen));
  } finally {
    await location.fs.syncDirectory(location.dataDir.memberDirectory);
  }
}

/**
 * As `writeCorruptionNote`, for a process that is about to exit.
 * @returns false if the file system has no synchronous writes
 */
export function writeCorruptionNoteSync(
  location: NoteLocation,
  seen: Omit<CorruptionNote, "directory">,
): boolean {
  if (location.fs.writeFileSync === undefined) return false;
  location.fs.writeFileSync(pathOf(location), encode(location, seen));
  return true;
}

/** Removes the note, whichever store it is about. Durable when it resolves. */
export async function removeCorruptionNote(location: NoteLocation): Promise<void> {
  const { fs, dataDir } = location;
  if ((await fs.stat(pathOf(location))) === undefined) return;
  await fs.remove(pathOf(location));
  await fs.syncDirectory(dataDir.memberDirectory);
}

function pathOf({ dataDir }: NoteLocation): string {
  return memberPath(dataDir, "corruption");
}

function encode({ dataDir }: NoteLocation, seen: Omit<CorruptionNote, "directory">): Buffer {
  const note: CorruptionNote = { ...seen, directory: basename(dataDir.engineDirectory) };
  return Buffer.from(`${JSON.stringify(note)}\n`);
}

function parse(bytes: Buffer): CorruptionNote | undefined {
  let content: Partial<Record<keyof CorruptionNote, unknown>> | null;
  try {
    content = JSON.parse(bytes.toString());
  } catch {
    return undefined;
  }
  const { error, timeMs, directory, isDiverged } = content ?? {};
  if (typeof error !== "string" || typeof timeMs !== "number") return undefined;
  if (typeof directory !== "string") return undefined;
  return { error, timeMs, directory, ...(isDiverged === true && { isDiverged }) };
}
