// The note of a member that is joining or founding a cluster with --join; join.proto has its fields.
import { joinpb } from "@kvorum/api";
import { type FileSystem, replaceFile } from "@kvorum/base";
import { type DataDirPaths, memberPath } from "./data-dir-paths.ts";
import { StorageError } from "./storage-error.ts";

interface Location {
  readonly fs: FileSystem;
  readonly dataDir: DataDirPaths;
}

/** Undefined if there is none. @throws StorageError "CORRUPT" */
export async function readJoinNote({
  fs,
  dataDir,
}: Location): Promise<joinpb.JoinNote | undefined> {
  const path = memberPath(dataDir, "joining");
  if ((await fs.stat(path)) === undefined) return undefined;
  const bytes = await fs.readFile(path);
  try {
    return joinpb.JoinNote.decode(bytes);
  } catch (cause) {
    const remedy = "delete it, and promote this member by hand if it stays a learner";
    throw new StorageError("CORRUPT", `${path} can't be read: ${remedy}`, { path, cause });
  }
}

/** Replaces the note atomically, and resolves when it is durable. */
export async function writeJoinNote(
  { fs, dataDir }: Location,
  note: Partial<joinpb.JoinNote>,
): Promise<void> {
  const path = memberPath(dataDir, "joining");
  await replaceFile(fs, path, joinpb.JoinNote.encode(joinpb.JoinNote.create(note)).finish());
  await fs.syncDirectory(dataDir.memberDirectory);
}

export async function removeJoinNote({ fs, dataDir }: Location): Promise<void> {
  await fs.remove(memberPath(dataDir, "joining"));
  await fs.syncDirectory(dataDir.memberDirectory);
}
