import { join } from "node:path";
import { type FilePiece, readPieces } from "@kvorum/backends/filestream";
import type { ByteSource } from "@kvorum/backends/recordstream";
import type { FileSystem } from "@kvorum/base";
import { checkpointPath } from "../data-dir-paths.ts";
import { asStorageError } from "./as-storage-error.ts";
import { GrowingFile } from "./growing-file.ts";

export interface SaveFilesLocation {
  readonly fs: FileSystem;
  /** For the engine's files; it is made. The checkpoint of their index stands beside it. */
  readonly directory: string;
}

/**
 * Writes the files of another member's store as they arrive. Resolves when their content is
 * durable, and the names in the directory. When it rejects, a part of them is there and should be
 * removed.
 *
 * A chunk is written while the next one arrives, and a file is synced while the next one is
 * written: that takes half of the thread pool, and leaves the other half to the WAL.
 * @throws BackendError "FORMAT" when the stream is corrupt; StorageError "NO_SPACE" | "IO"; errors
 *   of the source
 */
export async function saveFiles(source: ByteSource, location: SaveFilesLocation): Promise<void> {
  const { fs, directory } = location;
  let file: GrowingFile | undefined;
  let syncing = Promise.resolve();
  let writing = settledLater(fs.makeDirectory(directory));

  async function write(piece: FilePiece): Promise<void> {
    file ??= new GrowingFile(await fs.open(pathOf(piece, directory), "create"));
    await file.write(piece.payload, piece.position);
    if (!piece.isLast) return;
    await syncing;
    const whole = file;
    file = undefined;
    syncing = settledLater(whole.sync().finally(() => whole.close()));
  }

  /** The same work, whose errors of the file system become a StorageError. It may be awaited later. */
  function settledLater(work: Promise<void>): Promise<void> {
    const told = work.catch((error: unknown) => {
      throw asStorageError(error, "save a leader's store in", directory);
    });
    // It is awaited with the next piece; until then a failure must not end the process.
    told.catch(() => {});
    return told;
  }

  try {
    for await (const piece of readPieces(source)) {
      await writing;
      writing = settledLater(write(piece));
    }
    await writing;
    await syncing;
    await settledLater(fs.syncDirectory(directory));
  } catch (error) {
    // Cleanup errors are dropped: the first error says what is wrong.
    await Promise.allSettled([writing]);
    await Promise.allSettled([syncing, file?.close()]);
    throw error;
  }
}

function pathOf({ owner, name }: FilePiece, directory: string): string {
  return owner === "engine" ? join(directory, name) : `${checkpointPath(directory)}.${name}`;
}
